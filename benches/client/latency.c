/* Measures the latency of calls and connections. */
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include "driver.h"

#define WARM_UP 200

static uint64_t *numbers(long count)
{
	uint64_t *all = calloc((size_t)count + 1, sizeof(*all));

	if (all == NULL) {
		fprintf(stderr, "no memory for %ld numbers\n", count);
		exit(1);
	}
	return all;
}

static void print_all(const char *kind, uint64_t *all, long count)
{
	for (long i = 0; i < count; i++) {
		sample(kind, (double)all[i]);
	}
	free(all);
}

void measure_getinfo(long rounds)
{
	static votequorum_handle_t handle;
	struct votequorum_info info;
	uint64_t *times = numbers(rounds);

	if (handle == 0) {
		handle = open_handle();
		for (int i = 0; i < WARM_UP; i++) {
			must("votequorum_getinfo", votequorum_getinfo(handle, 0, &info));
		}
	}
	for (long i = 0; i < rounds; i++) {
		uint64_t start = now();

		must("votequorum_getinfo", votequorum_getinfo(handle, 0, &info));
		times[i] = now() - start;
	}
	print_all("getinfo", times, rounds);
}

void measure_cycles(long rounds)
{
	uint64_t *times = numbers(rounds);

	for (long i = 0; i < rounds; i++) {
		uint64_t start = now();

		must("votequorum_finalize", votequorum_finalize(open_handle()));
		times[i] = now() - start;
	}
	print_all("cycle", times, rounds);
}
