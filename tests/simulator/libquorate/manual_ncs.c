/*
 * Runs every example of libncssdk's manual pages on node 1 of a simulated cluster and checks its results.
 */
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <ncssdk.h>
#include <quorate.h>

/* Called by the example of NCS_EPOCH_CHANGE_CALLBACK(3). */
static void stop_writing(void)
{
}

/* The examples do not use all parameters of their callbacks. */
#pragma GCC diagnostic ignored "-Wunused-parameter"
#include "examples.h"

#define CHECK(what)                                                                                \
	do {                                                                                       \
		if (!(what)) {                                                                     \
			fprintf(stderr, "line %d: %s\n", __LINE__, #what);                         \
			exit(1);                                                                   \
		}                                                                                  \
	} while (0)

static NCS_HANDLE here;
static int worked;

static void work(void)
{
	worked = 1;
	/* Prints the holder of the lock. */
	report(here);
}

static void *run_callbacks(void *fd)
{
	loop(*(int *)fd);
	return NULL;
}

int main(void)
{
	const char *const options[] = {"--nodes", "3", "--pace", "real", NULL};
	quorate_t *cluster = quorate_start_with(options);
	int fd = descriptor();
	struct pollfd ready = {.fd = fd, .events = POLLIN};
	pthread_t thread;

	setvbuf(stdout, NULL, _IOLBF, 0);
	CHECK(fd >= 0 && cluster != NULL && quorate_use_node(cluster, 1) == QUORATE_OK);
	here = join();
	CHECK(here != 0 && is_in(here, 1));
	CHECK(is_master(here, 0x1) && !is_master(here, 0x4));
	/* The first callback is pending until a thread calls ncs_dispatch(). */
	CHECK(poll(&ready, 1, -1) == 1);
	CHECK(pthread_create(&thread, NULL, run_callbacks, &fd) == 0);
	while (poll(&ready, 1, 0) > 0) {
		sched_yield();
	}
	CHECK(with_lock(here, work) && worked);
	CHECK(NCS_Lock(here, "volume 1", 8) == NCS_SUCCESS && release(here) && !release(here));
	CHECK(stand_by(here, &(int){0}) == NCS_SUCCESS);
	CHECK(!has_database(here) && !has_pools(here));
	CHECK(NCS_Register("example", on_change, &handle) == NCS_SUCCESS);
	CHECK(NCS_Deregister(handle) == NCS_SUCCESS);
	leave(here);
	CHECK(!is_in(here, 1));
	CHECK(quorate_stop(cluster) == QUORATE_OK);
	return 0;
}
