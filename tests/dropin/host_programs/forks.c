/* Forked children of a process with a connection. */
#include "one_service.h"
#include "filters.h"

#include <sys/wait.h>

static int in_child(int (*code)(void))
{
	int status;
	pid_t child;

	fflush(NULL);
	child = fork();
	if (child == 0) {
		alarm(time_limit());
		_exit(code());
	}
	waitpid(child, &status, 0);
	return WIFEXITED(status) ? WEXITSTATUS(status) : 100 + WTERMSIG(status);
}

static int child_exits(void)
{
	exit(0);
}

static int child_finalizes(void)
{
	return votequorum_finalize(shared);
}

static int child_asks(void)
{
	unsigned node;

	return info_of(shared, 0, &node);
}

static int child_dispatches(void)
{
	return votequorum_dispatch(shared, CS_DISPATCH_ONE_NONBLOCKING);
}

static int child_opens_its_own(void)
{
	return usable(opened());
}

static int grandchild(void)
{
	return in_child(child_asks);
}

TEST(forked_child_exit_leaves_parent_usable, .both = "child 0 usable 1\n")
{
	shared = opened();
	printf("child %d", in_child(child_exits));
	printf(" usable %d\n", usable(shared));
}

TEST(forked_child_finalize_leaves_parent_usable,
     .original = "child CS_OK usable 0\n", .ours = "child CS_OK usable 1\n")
{
	shared = opened();
	printf("child %s", cs_error_name(in_child(child_finalizes)));
	printf(" usable %d\n", usable(shared));
}

TEST(forked_child_call_on_inherited_handle,
     .both = "getinfo CS_OK dispatch CS_ERR_TRY_AGAIN grandchild CS_OK usable 1\n")
{
	shared = opened();
	printf("getinfo %s", cs_error_name(in_child(child_asks)));
	printf(" dispatch %s", cs_error_name(in_child(child_dispatches)));
	printf(" grandchild %s", cs_error_name(in_child(grandchild)));
	printf(" usable %d\n", usable(shared));
}

TEST(forked_child_opens_own_connection, .both = "child usable 1 usable 1\n")
{
	shared = opened();
	printf("child usable %d", in_child(child_opens_its_own));
	printf(" usable %d\n", usable(shared));
}

static volatile int stop_asking;

static void *ask_on(void *argument)
{
	unsigned node;

	(void)argument;
	while (!stop_asking) {
		votequorum_handle_t handle = opened();

		info_of(handle, 0, &node);
		info_of(shared, 0, &node);
		votequorum_finalize(handle);
	}
	return NULL;
}

/* The child inherits calls in progress of its parent's threads, but not the threads. Its own connection,
 * used by three threads, must work. */
static void *child_thread(void *argument)
{
	unsigned node;

	for (int i = 0; i < 200; i++) {
		if (info_of(*(votequorum_handle_t *)argument, 0, &node) != CS_OK || node != 1) {
			return argument;
		}
	}
	return NULL;
}

static int child_threads(void)
{
	votequorum_handle_t handle = opened();
	pthread_t threads[3];
	void *failed;
	int right = 1;

	for (int i = 0; i < 3; i++) {
		pthread_create(&threads[i], NULL, child_thread, &handle);
	}
	for (int i = 0; i < 3; i++) {
		pthread_join(threads[i], &failed);
		right &= failed == NULL;
	}
	return right;
}

static void *contend(void *argument)
{
	unsigned node;

	(void)argument;
	while (!stop_asking) {
		info_of(shared, 0, &node);
	}
	return NULL;
}

TEST(forked_child_with_threads_opens_own_connection, .ours = "0 children failed\n")
{
	pthread_t threads[4];
	int right = 0;

	shared = opened();
	for (int i = 0; i < 4; i++) {
		pthread_create(&threads[i], NULL, contend, NULL);
	}
	for (int i = 0; i < rounds(150); i++) {
		right += in_child(child_threads) == 1;
	}
	stop_asking = 1;
	for (int i = 0; i < 4; i++) {
		pthread_join(threads[i], NULL);
	}
	printf("%d children failed\n", rounds(150) - right);
}

/* A child must never wait for a lock that a thread of its parent held. */
TEST(fork_while_threads_call_never_blocks_child, .ours = "200 of 200 children right, usable 1\n")
{
	pthread_t threads[3];
	int right = 0;

	shared = opened();
	for (int i = 0; i < 3; i++) {
		pthread_create(&threads[i], NULL, ask_on, NULL);
	}
	for (int i = 0; i < 200; i++) {
		int result = in_child(i % 2 ? child_asks : child_finalizes);

		right += result == 1;
	}
	stop_asking = 1;
	for (int i = 0; i < 3; i++) {
		pthread_join(threads[i], NULL);
	}
	printf("%d of 200 children right, usable %d\n", right, usable(shared));
}

static int in_child_now;

static void on_quorum_after(votequorum_handle_t handle, uint64_t context, uint32_t quorate,
			    uint32_t entries, votequorum_node_t list[])
{
	(void)handle, (void)context, (void)quorate, (void)entries, (void)list;
	printf("quorum, ");
}

static void forking(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t ring,
		    uint32_t entries, uint32_t list[])
{
	int status;
	pid_t child;

	(void)handle, (void)context, (void)ring, (void)entries, (void)list;
	fflush(NULL);
	child = fork();
	if (child == 0) {
		in_child_now = 1; /* continues in the library */
		return;
	}
	waitpid(child, &status, 0);
	printf("child's dispatch %s, ", cs_error_name(WIFEXITED(status) ? WEXITSTATUS(status) : -1));
}

TEST(fork_in_callback_child_returns_to_dispatch,
     .ours = "child's dispatch CS_OK, dispatch CS_OK usable 1\n")
{
	votequorum_callbacks_t callbacks = {on_quorum_after, NULL, forking};
	votequorum_handle_t handle;
	cs_error_t result;

	votequorum_initialize(&handle, &callbacks);
	votequorum_trackstart(handle, 0, CS_TRACK_CURRENT);
	result = votequorum_dispatch(handle, CS_DISPATCH_ALL);
	if (in_child_now) {
		_exit(result);
	}
	printf("dispatch %s usable %d\n", cs_error_name(result), usable(handle));
}

static votequorum_handle_t inherited;

/* In the child: a call with the inherited handle, and one with a handle of its own. */
static int child_tries(void)
{
	votequorum_handle_t own;
	unsigned node;
	cs_error_t asked = info_of(inherited, 0, &node), made;

	made = votequorum_initialize(&own, &all_callbacks);
	if (made == CS_OK) {
		made = info_of(own, 0, &node);
		votequorum_finalize(own);
	}
	return (int)asked * 10 + (int)made;
}

static void in_state(const char *name, votequorum_handle_t handle)
{
	unsigned node;
	int results;

	inherited = handle;
	results = in_child(child_tries);
	printf("%s: child %s %s,", name, cs_error_name(results / 10), cs_error_name(results % 10));
	printf(" parent %s\n", cs_error_name(info_of(handle, 0, &node)));
}

/* States of the connection at the moment of the fork. */
TEST(fork_in_every_connection_state,
     .both = "no connection: child CS_ERR_BAD_HANDLE CS_OK, parent CS_ERR_BAD_HANDLE\n"
	     "opened: child CS_OK CS_OK, parent CS_OK\n"
	     "events queued: child CS_OK CS_OK, parent CS_OK\n"
	     "  event nodes context=0x7 ring=1.+0 nodes=1\n"
	     "  event quorum context=0x7 quorate=1 nodes=1:1\n"
	     "dispatched: child CS_OK CS_OK, parent CS_OK\n"
	     "another thread waits: child CS_OK CS_OK, parent CS_OK\n"
	     "daemon killed: child CS_ERR_LIBRARY CS_ERR_LIBRARY, parent CS_ERR_LIBRARY\n"
	     "finalized: child CS_ERR_BAD_HANDLE CS_ERR_LIBRARY, parent CS_ERR_BAD_HANDLE\n")
{
	pthread_t thread;
	void *result;

	in_state("no connection", 0);
	shared = opened();
	in_state("opened", shared);
	votequorum_trackstart(shared, 7, CS_TRACK_CHANGES);
	in_state("events queued", shared);
	votequorum_dispatch(shared, CS_DISPATCH_ALL);
	in_state("dispatched", shared);
	pthread_create(&thread, NULL, dispatch_blocking, NULL);
	wait_asleep(&entered);
	in_state("another thread waits", shared);
	daemon_order("kill");
	pthread_join(thread, &result);
	in_state("daemon killed", shared);
	votequorum_finalize(shared);
	in_state("finalized", shared);
}

TEST(fork_works_under_filter_that_came_after_connection, .both = "child status 0\n")
{
	int status = -1;

	opened();
	forbid(SYS_getpid);
	forbid(SYS_gettid);
	if (fork() == 0) {
		_exit(0);
	}
	wait(&status);
	printf("child status %d\n", status);
}
