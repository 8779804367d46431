# Builds and installs Quorate. `make help` lists the main targets, and the files that are included
# at the end have the others.

CARGO ?= cargo
CC ?= cc
INSTALL ?= install
OBJCOPY ?= objcopy
OBJDUMP ?= objdump

DESTDIR ?=
PREFIX ?= /usr/local
BINDIR ?= $(PREFIX)/bin
LIBDIR ?= $(PREFIX)/lib
INCLUDEDIR ?= $(PREFIX)/include
PKGCONFIGDIR ?= $(LIBDIR)/pkgconfig
MANDIR ?= $(PREFIX)/share/man
BASH_COMPLETION ?= $(PREFIX)/share/bash-completion/completions/quorate
ZSH_COMPLETION ?= $(PREFIX)/share/zsh/site-functions/_quorate
FISH_COMPLETION ?= $(PREFIX)/share/fish/vendor_completions.d/quorate.fish

QUORATE_VERSION := $(shell sed -n '/^\[workspace.package\]/,/^\[/s/^version = "\(.*\)"/\1/p' Cargo.toml)
# The newest corosync release whose API these libraries provide, for pkg-config.
COROSYNC_VERSION := 3.2.0
# The daemon's directories, for corosync.pc. They do not depend on PREFIX; only Debian logs in /var/log/corosync.
COROSYNC_CONFDIR ?= /etc/corosync
COROSYNC_LOGDIR ?= /var/log/$(if $(wildcard /etc/debian_version),corosync,cluster)

BUILD ?= build
VENV := $(BUILD)/venv
PROFILE ?= release
LIBRARY_PROFILE := $(if $(filter release,$(PROFILE)),dropin,$(PROFILE))
# For another processor, cargo takes CARGO_BUILD_TARGET from the environment, as .ci/arch sets it.
TARGET_DIR := $(or $(CARGO_TARGET_DIR),target)$(CARGO_BUILD_TARGET:%=/%)
# Cargo builds the profile dev in target/debug.
profile_dir = $(TARGET_DIR)/$(if $(filter dev,$(1)),debug,$(1))
PROFILE_DIR := $(call profile_dir,$(PROFILE))
STATICLIB := $(call profile_dir,$(LIBRARY_PROFILE))/libquorate_clients.a
CONTROL_STATICLIB := $(PROFILE_DIR)/libquorate.a
QUORATE := $(PROFILE_DIR)/quorate
PRELOAD := $(BUILD)/lib/libquorate_preload.so
# The command searches ../lib/quorate, relative to its own directory.
PRIVATELIBDIR = $(dir $(BINDIR))lib/quorate

# With DEBUG_INFO=1, the libraries and the command keep their debug information.
ifeq ($(DEBUG_INFO),1)
CARGO_OPTIONS := --config profile.release.debug=true --config profile.release.package.quorate-cli.strip=false
else ifneq ($(PROFILE),dev)
STRIP_DEBUG := -Wl,--strip-debug
endif

# $(call libraries_with,WORD) lists the libraries whose row of the table has this archive or group.
TABLE := abi/libraries.txt
libraries_with = $(addprefix $(BUILD)/lib/,$(shell awk '/^library .* $(1)( |$$)/ { print $$2 }' $(TABLE)))
groups_of = $(shell awk '$$2 == "$(1)" { $$1 = $$2 = $$3 = ""; print }' $(TABLE))
options_of = $(foreach group,$(call groups_of,$(1)) all,$(shell sed -n 's/^group $(group) //p' $(TABLE)))
# For libNAME.so.8.1.0, these are libNAME.so.8, libNAME, and the links libNAME.so.8 and libNAME.so.
soname = $(basename $(basename $(notdir $(1))))
name = $(basename $(basename $(call soname,$(1))))
links = $(call soname,$(1)) $(call name,$(1)).so

DROPIN := $(call libraries_with,quorate_clients)
CONTROL := $(call libraries_with,quorate)
CLIENTS := $(call libraries_with,client)
LIBRARIES := $(DROPIN) $(CONTROL)
STATIC_LIBRARIES := $(patsubst %,$(BUILD)/lib/%.a,$(call name,$(DROPIN)))
NCSSDK := $(filter $(BUILD)/lib/libncssdk.%,$(DROPIN))
NCS_LOCK := $(BUILD)/bin/ncs_lock
NCS_ALERT = $(PREFIX)/share/ncssdk/ncs-alert.sh
PKGCONFIG := libvotequorum.pc libquorum.pc libcmap.pc libcfg.pc libcpg.pc libcorosync_common.pc corosync.pc ncssdk.pc quorate.pc
HEADERS := $(addprefix include/corosync/,votequorum.h quorum.h cmap.h cfg.h cpg.h corotypes.h corodefs.h hdb.h)

.PHONY: all dropin libraries clients command manual demo demo-real headers install install-dropin \
	install-command uninstall clean help FORCE

all: libraries command manual ## build everything

dropin: $(DROPIN) $(STATIC_LIBRARIES) $(NCS_LOCK) $(addprefix $(BUILD)/pkgconfig/,$(PKGCONFIG)) ## build only the client libraries, libncssdk and ncs_lock

libraries: dropin $(CONTROL)

clients: $(CLIENTS)

$(STATICLIB): FORCE
	$(CARGO) rustc --locked $(CARGO_OPTIONS) --package quorate --lib --profile $(LIBRARY_PROFILE) --features c-library --crate-type staticlib

$(CONTROL_STATICLIB): command ;

$(DROPIN): $(STATICLIB)
$(CONTROL): $(CONTROL_STATICLIB)
$(CLIENTS): $(filter $(BUILD)/lib/libcorosync_common.%,$(DROPIN))
$(LIBRARIES): $(wildcard abi/*)
	@mkdir -p $(@D)
	$(CC) -o $@ -L$(@D) $(STRIP_DEBUG) \
		-Wl,-soname,$(call soname,$@),--version-script=abi/$(call name,$@).map \
		-Wl,--whole-archive $(filter %.a,$^) -Wl,--no-whole-archive $(patsubst %,'%',$(call options_of,$(@F))) \
		$(CFLAGS) $(LDFLAGS)
	$(foreach link,$(call links,$@),ln -sf $(@F) $(@D)/$(link);)

# One object that defines the exported functions and nothing else, so that it links beside any other
# Rust library. Without --force-group-allocation the linker would merge DW.ref.rust_eh_personality,
# a COMDAT group, with that of the other library and leave one of them without its personality routine.
$(STATIC_LIBRARIES): $(BUILD)/lib/%.a: $(STATICLIB) abi/%.map
	@mkdir -p $(@D)
	sed -n 's/^ *\([A-Za-z0-9_]*\);$$/\1/p' abi/$*.map > $@.names
	$(LD) -r --force-group-allocation --gc-sections --strip-debug $$(sed 's/^/-u /' $@.names) -o $@.o $<
	$(OBJCOPY) --keep-global-symbols=$@.names --remove-section=.llvmbc --remove-section=.llvmcmd $@.o
	rm -f $@
	$(AR) rcs $@ $@.o
	rm -f $@.o $@.names

# It contains libncssdk, so that it runs under any prefix without a run path.
$(NCS_LOCK): examples/ncs_lock.c $(BUILD)/lib/libncssdk.a
	@mkdir -p $(@D)
	$(CC) -O2 -Iinclude $(CPPFLAGS) $(CFLAGS) -o $@ $^ -lpthread -ldl -Wl,--gc-sections $(STRIP_DEBUG) $(LDFLAGS)

# The command, and the library that redirects programs to its simulated nodes.
command: FORCE
	$(CARGO) build --locked $(CARGO_OPTIONS) --profile $(PROFILE) --package quorate-cli --package quorate-preload --package libquorate
	@mkdir -p $(dir $(PRELOAD))
	$(INSTALL) -C $(PROFILE_DIR)/libquorate_preload.so $(PRELOAD)

pkgconfig = sed -e 's|@PREFIX@|$(PREFIX)|' -e 's|@LIBDIR@|$(LIBDIR)|' -e 's|@RUN_PATH@|$(if $(3), $(3))|' \
	-e 's|@INCLUDEDIR@|$(INCLUDEDIR)|' -e 's|@QUORATE_VERSION@|$(QUORATE_VERSION)|' \
	-e 's|@COROSYNC_VERSION@|$(COROSYNC_VERSION)|' -e 's|@COROSYNC_CONFDIR@|$(COROSYNC_CONFDIR)|' \
	-e 's|@COROSYNC_LOGDIR@|$(COROSYNC_LOGDIR)|' -e 's|@PRIVATELIBDIR@|$(PRIVATELIBDIR)|' $(1) > $(2)

# These describe the build tree. `make install` writes its own, without a run path.
RUN_PATH := -Wl,--enable-new-dtags,-rpath,$${libdir}
$(BUILD)/pkgconfig/%.pc: override PREFIX = $(CURDIR)
$(BUILD)/pkgconfig/%.pc: override LIBDIR = $(abspath $(BUILD))/lib
$(BUILD)/pkgconfig/%.pc: override PRIVATELIBDIR = $(abspath $(BUILD))/lib
$(BUILD)/pkgconfig/%.pc: override INCLUDEDIR = $(CURDIR)/include
$(BUILD)/pkgconfig/%.pc: pkgconfig/%.pc.in FORCE
	@mkdir -p $(@D)
	@$(call pkgconfig,$<,$@.$$$$,$(RUN_PATH)) && mv $@.$$$$ $@

# The names that a manual page describes. Its file has the first one.
names = $$(sed -n '/^\.SH NAME/{n;s/ \\-.*//;s/,//g;p;q;}' $$page)

# Installs manual pages, and for each further name a page that includes the one that describes it.
COMMAND_PAGES := $(wildcard man/quorate*.? man/libquorate*.?)
pages = for page in $(2); do \
		file=$${page\#\#*/}; section=$${page\#\#*.}; \
		$(INSTALL) -D -m 644 $$page $(1)/man$$section/$$file || exit 1; \
		for name in $(names); do \
			test $$name.$$section = $$file || echo ".so man$$section/$$file" | \
				$(INSTALL) -m 644 /dev/stdin $(1)/man$$section/$$name.$$section || exit 1; \
		done; \
	done

# In man's directory layout, which pages that include another one (.so) require.
manual:
	@rm -rf $(BUILD)/man
	@$(call pages,$(BUILD)/man,$(wildcard man/*.?))

demo: ## show the drop-in's callbacks, test a daemon, and find a bug in a replicated log
	@echo "Building Quorate with 'cargo build'; the first time takes about three minutes."
	@$(CARGO) build --quiet --locked
	@QUORATE=$(TARGET_DIR)/debug/quorate BUILD=$(BUILD)/demo CC="$(CC)" examples/demo.sh

# The same with real daemons; requires root and corosync.
demo-real: dropin
	@$(CARGO) run --quiet --package quorate-testkit --example demo

HEADERS_DIR := include
headers: ## generate the headers in include/ with cbindgen
	QUORATE_HEADERS_DIR=$(HEADERS_DIR) $(CARGO) check --quiet --locked --package quorate --features headers

# Installation does not build, so that `sudo make install` leaves no files of root in the source tree.
require = for built in $(1); do test -e $$built || { echo "$$built is not built: run 'make' first" >&2; exit 1; }; done
install_libraries = $(INSTALL) -m 755 $(1) $(DESTDIR)$(LIBDIR) && \
	$(foreach library,$(1),$(foreach link,$(call links,$(library)),ln -sf $(notdir $(library)) $(DESTDIR)$(LIBDIR)/$(link);))
install_pkgconfig = $(foreach pc,$(addprefix $(DESTDIR)$(PKGCONFIGDIR)/,$(1)),\
	$(call pkgconfig,pkgconfig/$(notdir $(pc)).in,$(pc)) && chmod 644 $(pc) &&) true
# The installed files among which corosync's have the same names.
REPLACEMENTS = $(addprefix $(DESTDIR)$(LIBDIR)/,$(notdir $(STATIC_LIBRARIES) $(LIBRARIES)) \
		$(foreach library,$(LIBRARIES),$(call links,$(library)))) \
	$(addprefix $(DESTDIR)$(INCLUDEDIR)/,$(HEADERS:include/%=%) ncssdk.h quorate.h) \
	$(addprefix $(DESTDIR)$(PKGCONFIGDIR)/,$(PKGCONFIG)) \
	$$(for page in $(wildcard man/*.?); do \
		for name in $(names); do echo $(DESTDIR)$(MANDIR)/man$${page\#\#*.}/$$name.$${page\#\#*.}; done; \
	done)

install: ## install the results of make, which replace corosync's libraries
	@$(call require,$(LIBRARIES) $(STATIC_LIBRARIES) $(NCS_LOCK))
	@packaging/own-files.sh check $(REPLACEMENTS)
	@$(MAKE) --no-print-directory install-command
	@$(MAKE) --no-print-directory install-dropin

install-dropin: ## install only the results of make dropin, with their headers and manual pages
	@$(call require,$(DROPIN) $(STATIC_LIBRARIES) $(NCS_LOCK))
	@packaging/own-files.sh check $(REPLACEMENTS)
	$(INSTALL) -d $(addprefix $(DESTDIR),$(LIBDIR) $(INCLUDEDIR)/corosync $(PKGCONFIGDIR))
	$(INSTALL) -m 644 $(STATIC_LIBRARIES) $(DESTDIR)$(LIBDIR)
	$(call install_libraries,$(DROPIN))
	$(INSTALL) -m 644 $(HEADERS) $(DESTDIR)$(INCLUDEDIR)/corosync
	$(INSTALL) -m 644 include/ncssdk.h $(DESTDIR)$(INCLUDEDIR)
	$(INSTALL) -D -m 755 $(NCS_LOCK) $(DESTDIR)$(BINDIR)/ncs_lock
	$(INSTALL) -D -m 755 examples/ncs-alert.sh $(DESTDIR)$(NCS_ALERT)
	@$(call pages,$(DESTDIR)$(MANDIR),$(filter-out $(COMMAND_PAGES),$(wildcard man/*.?)))
	$(call install_pkgconfig,$(filter-out quorate.pc,$(PKGCONFIG)))
	@$(if $(DESTDIR),,packaging/check-precedence.sh $(LIBDIR) $(foreach library,$(DROPIN),$(call soname,$(library))))

install-command: ## install only the command and libquorate; corosync's libraries stay in use
	@$(call require,$(QUORATE) $(PRELOAD) $(CONTROL))
	$(INSTALL) -d $(addprefix $(DESTDIR),$(BINDIR) $(PRIVATELIBDIR) $(LIBDIR) $(INCLUDEDIR) $(PKGCONFIGDIR))
	$(INSTALL) -m 755 $(QUORATE) $(DESTDIR)$(BINDIR)
	$(INSTALL) -m 755 $(PRELOAD) $(DESTDIR)$(PRIVATELIBDIR)
	$(INSTALL) -D -m 644 packaging/completions/quorate.bash $(DESTDIR)$(BASH_COMPLETION)
	$(INSTALL) -D -m 644 packaging/completions/quorate.zsh $(DESTDIR)$(ZSH_COMPLETION)
	$(INSTALL) -D -m 644 packaging/completions/quorate.fish $(DESTDIR)$(FISH_COMPLETION)
	$(call install_libraries,$(CONTROL))
	$(INSTALL) -m 644 include/quorate.h $(DESTDIR)$(INCLUDEDIR)
	@$(call pages,$(DESTDIR)$(MANDIR),$(COMMAND_PAGES))
	$(call install_pkgconfig,quorate.pc)

uninstall: ## remove the installed files, and none of corosync's
	rm -f $(DESTDIR)$(BINDIR)/quorate $(DESTDIR)$(PRIVATELIBDIR)/libquorate_preload.so
	rm -f $(addprefix $(DESTDIR),$(BASH_COMPLETION) $(ZSH_COMPLETION) $(FISH_COMPLETION))
	rm -f $(DESTDIR)$(BINDIR)/ncs_lock $(DESTDIR)$(NCS_ALERT)
	rmdir $(DESTDIR)$(PRIVATELIBDIR) $(dir $(DESTDIR)$(NCS_ALERT)) 2>/dev/null || true
	@packaging/own-files.sh remove $(REPLACEMENTS)

clean: ## remove build results
	$(CARGO) clean
	rm -rf $(BUILD)

help:
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/\1\t\2/p' $(MAKEFILE_LIST) | expand -t 20
	@echo "Further targets are in $(filter %.mk,$(MAKEFILE_LIST))." | fold -s -w 100

FORCE:

include packaging/packages.mk .ci/lint.mk tests/released/released.mk tests/tests.mk tests/long.mk \
	benches/benches.mk
