# Schedules the checks that take too long for every change. The Makefile includes this file.

.PHONY: check-glibc check-arch check-long long-parts fuzz

# Build and run with glibc 2.31 in a chroot; requires root and debootstrap.
check-glibc:
	.ci/glibc

# Check virtual time on Linux 5.10 in a virtual machine; requires root and debootstrap.
check-old-kernel: command
	tests/simulator/old_kernel.sh $(QUORATE)

# Build and test for ARCH (arm64, ppc64el or s390x) in a chroot; requires root and debootstrap.
check-arch:
	.ci/arch $(ARCH)

# Run the tests that compile the crates again: fuzz targets, loom models, sanitizers, miri.
check-instrumented:
	$(CARGO) test --test instrumented

# Run tests of CPython and GLib on a simulated node; requires root.
check-outside: command
	tests/deps.sh libglib2.0-tests lib$(notdir $(realpath /usr/bin/python3))-testsuite
	tests/simulator/outside/run.py $(QUORATE)

NCS_LIBRARY ?= $(BUILD)/lib
NCS_CAMPAIGN = tests/ncs_guarantees/campaign.py --quorate $(QUORATE) --library $(NCS_LIBRARY)

# Check the guarantees of the libncssdk in NCS_LIBRARY in 500 simulated histories.
check-ncs-search: $(NCSSDK) command
	$(NCS_CAMPAIGN) --runs 500

# Check them in 2,000 simulated histories on 200 generated configurations.
check-ncs-generated: $(NCSSDK) command
	$(NCS_CAMPAIGN) --generated 200 --runs 2000

# Look for two holders with two_node in 200 simulated histories with the real Pacemaker.
check-ncs-pacemaker: $(NCSSDK) command
	tests/ncs_guarantees/pacemaker.py --quorate $(QUORATE) --library $(NCS_LIBRARY) --runs 200

# Check those guarantees in 50 histories on real daemons.
check-ncs-real: $(NCSSDK) command
	$(NCS_CAMPAIGN) --real --runs 50 --jobs 5

# Fail a lock over between two real nodes with Pacemaker, in 30 splits and 30 power cuts.
check-ncs-two-node:
	for round in $$(seq 30); do \
		QUORATE_HOLDER=$$((1 + round % 2)) $(CARGO) test --workspace --test sim -- _fail_over_on_real_daemons || exit; \
	done

RELEASED_NCSSDK := $(LAST_RELEASE)/build/lib/libncssdk.so.1.0.0

$(RELEASED_NCSSDK): | $(LAST_RELEASE)/Makefile
	$(MAKE_LAST_RELEASE) BUILD=build build/lib/$(@F)

# Upgrade a running group of libncssdk from the last release, and downgrade it; requires root and git's history.
check-ncs-upgrade: dropin $(RELEASED_NCSSDK)
	QUORATE_RELEASED_NCSSDK=$(RELEASED_NCSSDK) $(CARGO) test --workspace --test dropin -- ncssdk/upgrade/

# The longest groups of tests are parts of their own, and check-long-suites runs all others.
LONG_GROUPS := both timed edits rows virtual-time replicated pacemaker races install bindings readme

# Each part is a target check-PART, and a job of .github/workflows/long.yml.
LONG_PARTS := long-crates long-suites $(LONG_GROUPS:%=long-%) long-random long-histories long-network long-postgresql long-redis \
	instrumented outside old-kernel other-releases ncs-model ncs-search ncs-generated ncs-pacemaker \
	ncs-real ncs-upgrade ncs-two-node deb booted
.PHONY: $(LONG_PARTS:%=check-%)

check-long: deps ## run all long checks, one part after another
	for part in $(LONG_PARTS); do \
		began=$$(date +%s); $(MAKE) check-$$part || exit; echo "check-$$part took $$(($$(date +%s) - began)) s"; \
	done

# List the parts of check-long; make check-PART runs one.
long-parts:
	@printf '%s\n' $(LONG_PARTS)

check-long-crates:
	QUORATE_LONG=1 $(CARGO) test

TESTS_both := conformance/both/
TESTS_timed := conformance/timed/
TESTS_edits := _edits/
TESTS_rows := conformance/check_rows/
TESTS_virtual-time := virtual_time/
TESTS_replicated := programs/replicated/
TESTS_pacemaker := programs/pacemaker/
TESTS_races := races/
TESTS_install := command/works_from_
TESTS_readme := readme/program_passes/debian
TESTS_bindings := bindings/
TESTS_suites := $(foreach group,$(LONG_GROUPS),$(TESTS_$(group):%=--skip %))

$(LONG_GROUPS:%=check-long-%) check-long-suites: check-long-%: test-programs
	QUORATE_LONG=1 QUORATE_UNDER_TEST=$(abspath $(QUORATE)) tests/suites.py $(TESTS_$*)

check-long-random check-long-histories: export QUORATE_UNDER_TEST = $(abspath $(QUORATE))

check-long-random: test-programs
	QUORATE_VQSIM_SEED=$$(date +%s)000000 QUORATE_VQSIM_STEPS=10000 tests/suites.py vqsim/engine --nocapture
	QUORATE_CONFIGURATIONS=20 $(CARGO) test --workspace --test verdicts -- random --nocapture
	QUORATE_SOAK_SECONDS=60 tests/suites.py soak
	QUORATE_CPG_MESSAGES=2000000 $(CARGO) test --workspace --test dropin -- cpg/threads_on_one

check-long-histories: test-programs
	QUORATE_SIMULATION_SEED=$$(date +%s) QUORATE_SIMULATION_HISTORIES=60 tests/suites.py histories/random --nocapture

check-long-network: command
	tests/simulator/network/comparison/compare.py --quorate $(abspath $(QUORATE)) --seeds $$(date +%s) 100
	tests/simulator/network/comparison/compare.py --quorate $(abspath $(QUORATE)) --seeds $$(date +%s) 20 --real --jobs 8

check-long-postgresql: command
	tests/deps.sh postgresql resource-agents resource-agents-paf
	tests/simulator/programs/postgresql.sh $(QUORATE)

check-long-redis: dropin command
	tests/simulator/network/redis_search.sh $(QUORATE) $(NCS_LOCK)

check-ncs-model:
	QUORATE_NCS_MODEL=full $(CARGO) test --release -p quorate-ncs --test model -- --nocapture
	QUORATE_NCS_HISTORIES=100000 $(CARGO) test --release -p quorate-ncs --test histories -- --nocapture

check-other-releases: test-programs
	tests/dropin/other_releases.sh trixie sid

FUZZ_SECONDS ?= 600
# Fuzz each target for FUZZ_SECONDS, with AddressSanitizer.
fuzz:
	fuzz/run.sh long $(FUZZ_SECONDS)
