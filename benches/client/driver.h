/* Shared functions of the driver. */
#ifndef QUORATE_BENCHES_DRIVER_H
#define QUORATE_BENCHES_DRIVER_H

#include <stdint.h>
#include <corosync/votequorum.h>

uint64_t now(void);

/* Prints a measurement. */
void sample(const char *kind, double value);

/* Exits if the result is not CS_OK. */
void must(const char *what, cs_error_t result);

/* A connection whose callbacks count in events_seen(). */
votequorum_handle_t open_handle(void);
unsigned long events_seen(void);

void measure_getinfo(long rounds);
void measure_cycles(long rounds);

/* In KiB: usage of /dev/shm, and the process's proportional memory (PSS). */
double tmpfs(void);
double own_memory(void);

/* Waits until corosync has freed the rings of closed connections, which would count against the next ones. */
void await_release(void);


void measure_scale(long connections, long calls);
void measure_threads(long threads, long handles, long locked, long calls);

/* Returns 0 if there is no such service. */
int measure_connections(const char *service, long rounds);

void measure_burst(long events);

void measure_delivery(long bytes, long count);
void measure_backlog(long bytes, long count, cs_dispatch_flags_t mode);
void measure_parts(long bytes, long count);
void measure_receipt(long bytes, long count);
void measure_stream(long threads, long locked, long bytes, long count);

#endif
