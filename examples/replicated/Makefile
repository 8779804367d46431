# Builds the service with corosync's own libraries (Debian: libcpg-dev, libquorum-dev), and tests it without corosync.

QUORATE = quorate
CFLAGS = -O2 -Wall -Wextra -Wno-unused-parameter
LDLIBS = -lcpg -lquorum

replicated: replicated.c log.c log.h
	$(CC) $(CFLAGS) $(LDFLAGS) -o $@ replicated.c log.c $(LDLIBS)

search: replicated
	$(QUORATE) search --scenario replicated.toml

clean:
	rm -f replicated

.PHONY: search clean
