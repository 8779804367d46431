# Builds the packages, the archive and the wheel. The Makefile includes this file.

.PHONY: notices optimized deb rpm dist wheel check-deb check-booted packages

RPM ?= $(BUILD)/rpm
DIST ?= $(BUILD)/dist
CPU := $(subst powerpc,ppc,$(or $(firstword $(subst -, ,$(CARGO_BUILD_TARGET))),$(shell uname -m)))
RELEASE := quorate-linux-$(CPU)

# The result is committed, so only a change of Cargo.lock requires the tool, which takes minutes to compile.
# The command contains every crate of other authors that the libraries do; a test checks that.
# Generate THIRD-PARTY-NOTICES, the licenses of the crates in the command and the libraries.
notices:
	test -x build/cargo-about/bin/cargo-about || \
		$(CARGO) install --quiet --locked --root build/cargo-about --features cli cargo-about@0.9.3
	$(CARGO) fetch --quiet --locked
	build/cargo-about/bin/cargo-about generate --frozen --fail --manifest-path crates/cli/Cargo.toml \
		--config packaging/notices/about.toml --output-file THIRD-PARTY-NOTICES packaging/notices/about.hbs

# Packages get a fully optimized command, which takes long to build. With OPTIMIZE=0, they get the
# results of a plain `make`, as they are.
PACKAGE_PROFILE := $(if $(filter 0,$(OPTIMIZE)),$(PROFILE),dropin)

optimized:
	$(if $(filter 0,$(OPTIMIZE)),,$(MAKE) all PROFILE=dropin)

# Without checking build dependencies: Rust need not be installed as a package. With the stamp of an
# earlier build, debhelper would compile nothing, and pack that build's files.
deb: ## build Debian packages in build/deb
	rm -f debian/debhelper-build-stamp
	mkdir -p build/deb
	PACKAGE_DIR=build/deb $(if $(filter 0,$(shell id -u)),,fakeroot) debian/rules binary PROFILE=$(PACKAGE_PROFILE)

# The directories of Fedora, RHEL and SLES, on any machine.
rpm: optimized ## build RPM packages in build/rpm; requires rpmbuild
	PROFILE=$(PACKAGE_PROFILE) rpmbuild -bb --quiet --build-in-place --target $(CPU) --define "quorate_version $(QUORATE_VERSION)" \
		--define "_topdir $(abspath $(RPM))/work" --define "_rpmdir $(abspath $(RPM))" \
		--define "_prefix /usr" --define "_libdir /usr/lib64" --define "_sysconfdir /etc" packaging/rpm/quorate.spec
	rm -rf $(RPM)/work

# Names in .pc files are relative to the file, so that the tree works wherever it is unpacked.
dist: optimized ## build an archive for use in any directory in build/dist
	rm -rf $(DIST)/$(RELEASE)
	$(MAKE) install DESTDIR=$(DIST)/$(RELEASE) PREFIX= PROFILE=$(PACKAGE_PROFILE)
	sed -i 's|^prefix=.*|prefix=$${pcfiledir}/../..|; s,^\(libdir\|includedir\|preload\)=/,\1=$${prefix}/,' \
		$(DIST)/$(RELEASE)/lib/pkgconfig/*.pc
	sed -i 's|-L$${libdir}|& $(RUN_PATH)|' $(DIST)/$(RELEASE)/lib/pkgconfig/*.pc
	tar -c --exclude=target LICENSE-APACHE LICENSE-MIT THIRD-PARTY-NOTICES README.md docs examples | tar -x -C $(DIST)/$(RELEASE)
	cd $(DIST) && tar --owner=0 --group=0 --sort=name -czf $(RELEASE).tar.gz $(RELEASE)
	cd $(DIST) && sha256sum $(RELEASE).tar.gz > $(RELEASE).tar.gz.sha256
	@echo "requires $$(find $(DIST)/$(RELEASE) -type f -perm -100 -exec $(OBJDUMP) -T {} + | \
		grep -o 'GLIBC_[0-9.]*' | sort -Vu | tail -n 1)"

wheel: $(VENV) ## build the Python package with the command in build/dist
	$(VENV)/bin/maturin build --release --out $(DIST)

# Test the packages in a chroot; requires root and debootstrap.
check-deb: deb
	PROFILE=$(PACKAGE_PROFILE) tests/packaging/deb/check.sh

# Install the packages under a running cluster in a virtual machine; requires root and x86-64.
check-booted: deb
	tests/deps.sh mmdebstrap qemu-system-x86 e2fsprogs
	tests/packaging/booted/admin.sh $(CURDIR) $(BUILD)/booted

# Build all packages for ARCH in build/ARCH/source/build; requires root and debootstrap.
packages:
	.ci/arch $(ARCH) make dist rpm deb
