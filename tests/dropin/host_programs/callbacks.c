/* Functions called in callbacks, and cancelled threads. */
#include "one_service.h"

#include <malloc.h>

static votequorum_handle_t other;
static int depth;

static void finalizing(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t ring,
		       uint32_t entries, uint32_t list[])
{
	(void)context, (void)ring, (void)entries, (void)list;
	printf("finalize %s ", cs_error_name(votequorum_finalize(handle)));
}

static void dispatch_finalizing(cs_dispatch_flags_t flags)
{
	votequorum_callbacks_t callbacks = {on_quorum, on_expected, finalizing};
	votequorum_handle_t handle;

	votequorum_initialize(&handle, &callbacks);
	votequorum_trackstart(handle, 0, CS_TRACK_CURRENT);
	printf("dispatch %s\n", cs_error_name(votequorum_dispatch(handle, flags)));
}

TEST(finalize_in_callback_ends_dispatch, .both = "finalize CS_OK dispatch CS_ERR_BAD_HANDLE\n")
{
	dispatch_finalizing(CS_DISPATCH_ALL);
}

TEST(finalize_in_callback_fails_dispatch_one, .both = "finalize CS_OK dispatch CS_ERR_BAD_HANDLE\n")
{
	dispatch_finalizing(CS_DISPATCH_ONE);
}

static void inner_quorum(votequorum_handle_t handle, uint64_t context, uint32_t quorate,
			 uint32_t entries, votequorum_node_t list[])
{
	(void)handle, (void)context, (void)quorate, (void)entries, (void)list;
	printf("quorum at depth %d, ", depth);
}

/* Everything from inside a callback: this handle, another one, a new one, a nested dispatch. */
static void calls_all(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t ring,
		      uint32_t entries, uint32_t list[])
{
	votequorum_handle_t fresh;
	unsigned node;
	void *pointer;
	int fd;

	(void)context, (void)ring, (void)entries, (void)list;
	depth++;
	printf("%s", cs_error_name(info_of(handle, 0, &node)));
	printf(" %s", cs_error_name(info_of(other, 0, &node)));
	printf(" %s", cs_error_name(votequorum_context_get(handle, &pointer)));
	printf(" %s", cs_error_name(votequorum_fd_get(handle, &fd)));
	printf(" %s", cs_error_name(votequorum_initialize(&fresh, NULL)));
	printf(" %s", cs_error_name(votequorum_finalize(fresh)));
	printf(" %s", cs_error_name(votequorum_setvotes(handle, 99, 1)));
	printf(" %s, ", cs_error_name(votequorum_trackstop(handle)));
	printf("nested %s, ", cs_error_name(votequorum_dispatch(handle, CS_DISPATCH_ONE)));
	depth--;
}

TEST(callback_may_call_every_function,
     .both = "CS_OK CS_OK CS_OK CS_OK CS_OK CS_OK CS_ERR_NAME_NOT_FOUND CS_OK, quorum at "
	     "depth 1, nested CS_OK, dispatch CS_OK CS_ERR_TRY_AGAIN\n")
{
	votequorum_callbacks_t callbacks = {inner_quorum, NULL, calls_all};
	votequorum_handle_t handle;

	other = opened();
	votequorum_initialize(&handle, &callbacks);
	votequorum_trackstart(handle, 0, CS_TRACK_CHANGES);
	printf("dispatch %s", cs_error_name(votequorum_dispatch(handle, CS_DISPATCH_ONE)));
	printf(" %s\n", cs_error_name(votequorum_dispatch(handle, CS_DISPATCH_ONE_NONBLOCKING)));
}

/* Calls of trackstart, each with a context of its own and two events. */
#define BURST 6000

static unsigned long in_order, out_of_order;

static void counted_in_order(uint64_t context)
{
	if (context == in_order / 2 + 1) {
		in_order++;
	} else {
		out_of_order++;
	}
}

static void count_quorum(votequorum_handle_t handle, uint64_t context, uint32_t quorate,
			 uint32_t entries, votequorum_node_t list[])
{
	(void)handle, (void)quorate, (void)entries, (void)list;
	counted_in_order(context);
}

static void count_nodes(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t ring,
			uint32_t entries, uint32_t list[])
{
	(void)handle, (void)ring, (void)entries, (void)list;
	counted_in_order(context);
}

/* Whether the program has 256 KiB more than before. */
static const char *more_than(size_t before)
{
	struct mallinfo2 memory = mallinfo2();

	return memory.uordblks + memory.hblkhd > before + 262144 ? "kept" : "not kept";
}

/* More than the socket has room for notification bytes. */
TEST(events_beyond_ring_size_are_kept_in_order,
     .both = "not kept, 9 by one, then readable 1, in order 12000, not 0, not kept, then "
	     "CS_ERR_TRY_AGAIN, readable 0, usable 1\n")
{
	votequorum_callbacks_t callbacks = {count_quorum, NULL, count_nodes};
	struct pollfd ready = {.events = POLLIN};
	struct mallinfo2 memory;
	votequorum_handle_t handle;
	size_t before;

	votequorum_initialize(&handle, &callbacks);
	votequorum_fd_get(handle, &ready.fd);
	memory = mallinfo2();
	before = memory.uordblks + memory.hblkhd;
	for (uint64_t context = 1; context <= BURST; context++) {
		if (votequorum_trackstart(handle, context, CS_TRACK_CURRENT) != CS_OK) {
			printf("trackstart failed\n");
			return;
		}
	}
	printf("%s, ", more_than(before));
	while (in_order < 9 && votequorum_dispatch(handle, CS_DISPATCH_ONE) == CS_OK) {
	}
	printf("%lu by one, then readable %d", in_order, poll(&ready, 1, -1));
	while (in_order + out_of_order < 2 * BURST && poll(&ready, 1, -1) == 1 &&
	       votequorum_dispatch(handle, CS_DISPATCH_ALL) == CS_OK) {
	}
	printf(", in order %lu, not %lu", in_order, out_of_order);
	printf(", %s", more_than(before));
	printf(", then %s", cs_error_name(votequorum_dispatch(handle, CS_DISPATCH_ONE_NONBLOCKING)));
	printf(", readable %d, usable %d\n", poll(&ready, 1, 0), usable(handle));
}

static void *cancelled(void *argument)
{
	(void)argument;
	entered = gettid();
	votequorum_dispatch(shared, CS_DISPATCH_BLOCKING);
	return NULL;
}

TEST(cancelled_dispatch_loses_nothing, .both = "cancelled usable 1 finalize CS_OK\n")
{
	pthread_t thread;
	void *result;

	shared = opened();
	pthread_create(&thread, NULL, cancelled, NULL);
	wait_asleep(&entered);
	pthread_cancel(thread);
	pthread_join(thread, &result);
	printf("%s", result == PTHREAD_CANCELED ? "cancelled" : "returned");
	printf(" usable %d", usable(shared));
	printf(" finalize %s\n", cs_error_name(votequorum_finalize(shared)));
}

static void *asks_when_cancelled(void *argument)
{
	unsigned node;

	(void)argument;
	pthread_cancel(pthread_self());
	/* Whether this returns first depends on how fast corosync replies. */
	info_of(shared, 0, &node);
	pthread_testcancel();
	return NULL;
}

TEST(cancelled_getinfo_leaves_connection_usable, .both = "cancelled, usable 1\n")
{
	pthread_t thread;
	void *result;

	shared = opened();
	pthread_create(&thread, NULL, asks_when_cancelled, NULL);
	pthread_join(thread, &result);
	printf("%s, usable %d\n", result == PTHREAD_CANCELED ? "cancelled" : "returned",
	       usable(shared));
}
