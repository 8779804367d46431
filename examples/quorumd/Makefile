# Builds quorumd with corosync's own library (Debian: libvotequorum-dev), and tests it without corosync.

QUORATE = quorate
SEARCH = --runs 200
CFLAGS = -O2 -Wall -Wextra
LDLIBS = -lvotequorum -lcorosync_common

quorumd: quorumd.c

check: quorumd
	$(QUORATE) run --quiet --scenario restart.toml --stop-at-end --junit report.xml -- ./quorumd state

# A daemon that is kept from its events cannot stop in time.
search: quorumd
	$(QUORATE) search $(SEARCH) --operations -late_reader --invariant 'sh stops.sh' -- sh -c 'exec ./quorumd "$$QUORATE_NODE_DIR/state"'

clean:
	rm -f quorumd state report.xml

.PHONY: check search clean
