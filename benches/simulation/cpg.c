/*
 * A group member that measures CPG's throughput. Reads one command per line from standard input and
 * replies to each with a line:
 *   members COUNT          waits until the group has COUNT members
 *   flood SIZE SENT TOTAL  multicasts SENT messages of SIZE bytes as fast as flow control allows,
 *                          dispatches until TOTAL messages of any sender are delivered, and
 *                          replies with the nanoseconds
 */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>
#include <corosync/cpg.h>

/* Messages between two dispatches. */
#define BATCH 16
/* If overloaded daemons split their ring, some messages never arrive. SIGALRM then ends the member. */
#define SECONDS_PER_COMMAND 120

static size_t members;
static long received;

static void must(const char *what, cs_error_t result)
{
	if (result != CS_OK) {
		fprintf(stderr, "%s: %d\n", what, result);
		exit(1);
	}
}

static uint64_t now(void)
{
	struct timespec time;

	clock_gettime(CLOCK_MONOTONIC, &time);
	return (uint64_t)time.tv_sec * 1000000000u + (uint64_t)time.tv_nsec;
}

static void deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid,
		    void *message, size_t length)
{
	(void)handle, (void)group, (void)node, (void)pid, (void)message, (void)length;
	received++;
}

static void change(cpg_handle_t handle, const struct cpg_name *group,
		   const struct cpg_address *list, size_t entries, const struct cpg_address *left,
		   size_t left_entries, const struct cpg_address *joined, size_t joined_entries)
{
	(void)handle, (void)group, (void)list, (void)left, (void)left_entries;
	(void)joined, (void)joined_entries;
	members = entries;
}

static void dispatch(cpg_handle_t handle)
{
	cs_error_t result = cpg_dispatch(handle, CS_DISPATCH_ALL);

	if (result != CS_ERR_TRY_AGAIN) {
		must("cpg_dispatch", result);
	}
}

/* Waits for an event or a timeout in milliseconds. */
static void wait_for_event(cpg_handle_t handle, int milliseconds)
{
	struct pollfd ready = { .events = POLLIN };

	must("cpg_fd_get", cpg_fd_get(handle, &ready.fd));
	poll(&ready, 1, milliseconds);
}

static uint64_t flood(cpg_handle_t handle, size_t size, long count, long expected)
{
	static char content[1 << 20];
	struct iovec message = { .iov_base = content, .iov_len = size };
	uint64_t start = now();
	long sent = 0;

	while (sent < count || received < expected) {
		cs_error_t result = CS_OK;

		for (int i = 0; i < BATCH && sent < count && result == CS_OK; i++) {
			result = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &message, 1);
			sent += result == CS_OK;
		}
		if (result != CS_ERR_TRY_AGAIN) {
			must("cpg_mcast_joined", result);
		}
		if (result == CS_ERR_TRY_AGAIN || sent == count) {
			wait_for_event(handle, 1);
		}
		dispatch(handle);
	}
	/* Other members may have started the next round. */
	received -= expected;
	return now() - start;
}

int main(void)
{
	cpg_callbacks_t callbacks = { .cpg_deliver_fn = deliver, .cpg_confchg_fn = change };
	struct cpg_name group = { .length = 5, .value = "bench" };
	cpg_handle_t handle;
	char line[128];
	cs_error_t result;

	while ((result = cpg_initialize(&handle, &callbacks)) == CS_ERR_TRY_AGAIN) {
		poll(NULL, 0, 1);
	}
	must("cpg_initialize", result);
	while ((result = cpg_join(handle, &group)) == CS_ERR_TRY_AGAIN) {
		poll(NULL, 0, 1);
	}
	must("cpg_join", result);
	while (fgets(line, sizeof(line), stdin) != NULL) {
		long size, sent, expected;
		size_t wanted;
		uint64_t time = 0;

		alarm(SECONDS_PER_COMMAND);
		if (sscanf(line, "members %zu", &wanted) == 1) {
			while (members != wanted) {
				wait_for_event(handle, 1000);
				dispatch(handle);
			}
		} else if (sscanf(line, "flood %ld %ld %ld", &size, &sent, &expected) == 3) {
			time = flood(handle, (size_t)size, sent, expected);
		} else {
			fprintf(stderr, "no such command: %s", line);
			return 1;
		}
		alarm(0);
		printf("%" PRIu64 "\n", time);
		fflush(stdout);
	}
	must("cpg_finalize", cpg_finalize(handle));
	return 0;
}
