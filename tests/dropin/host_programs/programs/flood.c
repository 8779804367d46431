/*
 * Calls return although the daemon sends events without end. With an argument, the events have an unknown
 * type.
 */
#include "common.h"
#include "rounds.h"

static struct pollfd ready = {.events = POLLIN};
static unsigned long events;

static void count_nodes(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t ring,
			uint32_t entries, uint32_t list[])
{
	(void)handle, (void)context, (void)ring, (void)entries, (void)list;
	events++;
	/* Waits for the next event, so that the queue is never empty, however slow the daemon is. */
	ppoll(&ready, 1, NULL, NULL);
}

/* How often a call may look. */
#define LOOKS 100

static int is_slow, looks;

/* The library's as well: whenever it looks for events, the daemon has sent more of them. */
int poll(struct pollfd *fds, nfds_t count, int limit)
{
	struct timespec time = {limit / 1000, limit % 1000 * 1000000L};

	if (is_slow) {
		limit = -1;
		if (looks++ == LOOKS) {
			printf(", without end\n");
			exit(1);
		}
	}
	return ppoll(fds, count, limit < 0 ? NULL : &time, NULL);
}

static int unknown(votequorum_handle_t handle)
{
	printf("trackstart %s", cs_error_name(votequorum_trackstart(handle, 7, CS_TRACK_CHANGES)));
	is_slow = 1;
	printf(", dispatch %s", cs_error_name(votequorum_dispatch(handle, CS_DISPATCH_ALL)));
	printf(" after %lu events", events);
	printf(", then %s", cs_error_name(votequorum_dispatch(handle, CS_DISPATCH_ONE_NONBLOCKING)));
	is_slow = 0;
	printf("%s", looks == 0 ? ", without a call of poll()" : "");
	printf(", finalize %s\n", cs_error_name(votequorum_finalize(handle)));
	return 0;
}

int main(int count, char **arguments)
{
	votequorum_callbacks_t callbacks = {.votequorum_nodelist_notify_fn = count_nodes};
	votequorum_handle_t handle;
	cs_error_t result;

	start();
	alarm(time_limit());
	if (votequorum_initialize(&handle, &callbacks) != CS_OK) {
		return 1;
	}
	votequorum_fd_get(handle, &ready.fd);
	if (strcmp(arguments[count - 1], "unknown") == 0) {
		return unknown(handle);
	}
	printf("trackstart %s", cs_error_name(votequorum_trackstart(handle, 7, CS_TRACK_CHANGES)));
	/* The first events include one without a callback. */
	while (events < 2 && votequorum_dispatch(handle, CS_DISPATCH_ONE) == CS_OK) {
	}
	events = 0;
	result = votequorum_dispatch(handle, CS_DISPATCH_ALL);
	printf(", dispatch %s after %lu events", cs_error_name(result), events);
	printf(", more to come %d", poll(&ready, 1, 10000));
	printf(", finalize %s\n", cs_error_name(votequorum_finalize(handle)));
	return 0;
}
