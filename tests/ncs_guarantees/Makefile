# Builds the application with libncssdk, and tests the library's guarantees. See README.md.

QUORATE = quorate
CFLAGS = -O2 -Wall -Wextra
LDLIBS = -lncssdk -lcmap -ldl -pthread

locks: locks.c

search: locks
	$(QUORATE) search --operations all --scenario bases/three.toml

clean:
	rm -f locks

.PHONY: search clean
