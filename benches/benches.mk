# Runs the benchmarks; benches/README.md describes them. The Makefile includes this file.

.PHONY: bench bench-client bench-ncssdk bench-sim bench-network bench-search bench-files

bench: bench-client bench-ncssdk bench-sim bench-network bench-search bench-files ## run all benchmarks and update the page on performance

# Compare the client libraries with the originals on a real daemon.
bench-client: dropin
	@$(CARGO) bench --quiet --package quorate --bench client

# Measure the locks and the epoch callback of libncssdk on three real daemons.
bench-ncssdk: dropin
	@$(CARGO) bench --quiet --package quorate --bench client -- ncssdk

# A thousand clients exceed the default limit of file descriptors.
# Compare the simulated cluster with real daemons.
bench-sim: libraries command
	@ulimit -n $$(ulimit -H -n) && $(CARGO) bench --quiet --package quorate --bench simulation

# Compare the examples whose programs talk TCP with real daemons; requires root.
bench-network: dropin command
	tests/deps.sh postgresql resource-agents resource-agents-paf
	@PATH="$(abspath $(dir $(NCS_LOCK))):$$PATH" $(CARGO) bench --quiet --package quorate --bench simulation -- examples

# The command with which bench-search and bench-files compare this one.
EARLIER ?= $(if $(wildcard .git),$(LAST_RELEASE)/target/release/quorate)
WITH_EARLIER = QUORATE_EARLIER=$(abspath $(or $(EARLIER),$(warning without git's history the column "last release" \
	repeats this build; set EARLIER to another quorate)$(QUORATE)))

# Measure the time to the shrunk find of each planted bug, beside the last release.
bench-search: command $(EARLIER)
	@$(WITH_EARLIER) $(CARGO) bench --quiet --package quorate --bench simulation -- finds

# Measure a program that writes many small records, beside the last release.
bench-files: command $(EARLIER)
	@$(WITH_EARLIER) $(CARGO) bench --quiet --package quorate --bench simulation -- records
