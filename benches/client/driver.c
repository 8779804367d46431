/*
 * Measures the loaded libraries. Reads one command per line from standard input and replies with
 * lines "KIND NUMBER" and a last line "end". Times are in nanoseconds.
 */
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <time.h>
#include "driver.h"

static unsigned long events;

uint64_t now(void)
{
	struct timespec time;

	clock_gettime(CLOCK_MONOTONIC, &time);
	return (uint64_t)time.tv_sec * 1000000000u + (uint64_t)time.tv_nsec;
}

void sample(const char *kind, double value)
{
	printf("%s %.0f\n", kind, value);
}

void must(const char *what, cs_error_t result)
{
	if (result != CS_OK) {
		fprintf(stderr, "%s: %d\n", what, result);
		exit(1);
	}
}

static void happened(void)
{
	__atomic_add_fetch(&events, 1, __ATOMIC_RELEASE);
}

static void on_quorum(votequorum_handle_t handle, uint64_t context, uint32_t quorate,
		      uint32_t entries, votequorum_node_t list[])
{
	(void)handle, (void)context, (void)quorate, (void)entries, (void)list;
	happened();
}

static void on_nodes(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t ring,
		     uint32_t entries, uint32_t list[])
{
	(void)handle, (void)context, (void)ring, (void)entries, (void)list;
	happened();
}

static void on_expected(votequorum_handle_t handle, uint64_t context, uint32_t votes)
{
	(void)handle, (void)context, (void)votes;
	happened();
}

static votequorum_callbacks_t callbacks = {
	.votequorum_quorum_notify_fn = on_quorum,
	.votequorum_expectedvotes_notify_fn = on_expected,
	.votequorum_nodelist_notify_fn = on_nodes,
};

unsigned long events_seen(void)
{
	return __atomic_load_n(&events, __ATOMIC_ACQUIRE);
}

votequorum_handle_t open_handle(void)
{
	votequorum_handle_t handle;
	cs_error_t result;

	/* Retry while the daemon is busy or signals arrive. */
	while ((result = votequorum_initialize(&handle, &callbacks)) == CS_ERR_TRY_AGAIN) {
	}
	must("votequorum_initialize", result);
	return handle;
}

/* Any parameter of malloc fixes its threshold, above which each allocation is a new mapping. */
static void lock_memory(void)
{
	mallopt(M_TRIM_THRESHOLD, 128 << 10);
	must("mlockall", mlockall(MCL_CURRENT | MCL_FUTURE) == 0 ? CS_OK : CS_ERR_NO_MEMORY);
}

static int execute(const char *line)
{
	char word[32];
	long number[4] = { 0 };

	if (sscanf(line, "%31s %ld %ld %ld %ld", word, &number[0], &number[1], &number[2],
		   &number[3]) < 1) {
		return 0;
	}
	if (strcmp(word, "getinfo") == 0) {
		measure_getinfo(number[0]);
	} else if (strcmp(word, "cycles") == 0) {
		measure_cycles(number[0]);
	} else if (strcmp(word, "release") == 0) {
		await_release();
	} else if (strcmp(word, "scale") == 0) {
		measure_scale(number[0], number[1]);
	} else if (strcmp(word, "threads") == 0) {
		measure_threads(number[0], number[1], number[2], number[3]);
	} else if (strcmp(word, "delivery") == 0) {
		measure_delivery(number[0], number[1]);
	} else if (strcmp(word, "backlog-all") == 0) {
		measure_backlog(number[0], number[1], CS_DISPATCH_ALL);
	} else if (strcmp(word, "backlog-one") == 0) {
		measure_backlog(number[0], number[1], CS_DISPATCH_ONE);
	} else if (strcmp(word, "parts") == 0) {
		measure_parts(number[0], number[1]);
	} else if (strcmp(word, "receipt") == 0) {
		measure_receipt(number[0], number[1]);
	} else if (strcmp(word, "lock") == 0) {
		lock_memory();
	} else if (strcmp(word, "stream") == 0) {
		measure_stream(number[0], number[1], number[2], number[3]);
	} else if (strcmp(word, "burst-votequorum") == 0) {
		measure_burst(number[0]);
	} else if (!measure_connections(word, number[0])) {
		fprintf(stderr, "no such command: %s", line);
		return 0;
	}
	return 1;
}

int main(void)
{
	struct rlimit files;
	char line[128];

	getrlimit(RLIMIT_NOFILE, &files);
	files.rlim_cur = files.rlim_max;
	setrlimit(RLIMIT_NOFILE, &files);
	while (fgets(line, sizeof(line), stdin) != NULL) {
		if (!execute(line)) {
			return 1;
		}
		printf("end\n");
		fflush(stdout);
	}
	return 0;
}
