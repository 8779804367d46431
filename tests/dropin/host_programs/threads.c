/* Several threads on one handle, and threads with a small stack. */
#include "one_service.h"
#include "stack.h"

#include <signal.h>

static volatile int wrong;

static void *ask(void *argument)
{
	unsigned node = *(unsigned *)argument;

	for (int i = 0; i < rounds(20000) && !wrong; i++) {
		unsigned answered;
		cs_error_t result = info_of(shared, node, &answered);

		if (node == 0 ? result != CS_OK || answered != 1 : result != CS_ERR_NOT_EXIST) {
			__sync_fetch_and_add(&wrong, 1);
		}
	}
	return NULL;
}

/* The original does not run, because only a race makes it give a thread the other's answer. */
TEST(getinfo_from_two_threads_answers_each, .ours = "right answers\n")
{
	pthread_t threads[2];
	unsigned nodes[2] = {0, 99};

	shared = opened();
	for (int i = 0; i < 2; i++) {
		pthread_create(&threads[i], NULL, ask, &nodes[i]);
	}
	for (int i = 0; i < 2; i++) {
		pthread_join(threads[i], NULL);
	}
	printf("%s\n", wrong ? "wrong answers" : "right answers");
}

TEST(finalize_ends_blocking_dispatch,
     .original = HANGS, .ours = "finalize CS_OK dispatch CS_ERR_BAD_HANDLE\n")
{
	pthread_t thread;
	void *result;

	shared = opened();
	pthread_create(&thread, NULL, dispatch_blocking, NULL);
	wait_asleep(&entered);
	printf("finalize %s", cs_error_name(votequorum_finalize(shared)));
	fflush(stdout);
	pthread_join(thread, &result);
	printf(" dispatch %s\n", cs_error_name((int)(intptr_t)result));
}

static void ignore_signal(int signal)
{
	(void)signal;
}

/* A busy machine only makes the pause longer. Signals must not shorten it. */
TEST(finalize_gives_its_caller_a_head_start, .ours = "dispatch CS_ERR_BAD_HANDLE, later\n")
{
	struct timespec start, end;
	pthread_t thread;
	void *result;
	long waited_ms;

	signal(SIGUSR1, ignore_signal);
	shared = opened();
	pthread_create(&thread, NULL, dispatch_blocking, NULL);
	wait_asleep(&entered);
	clock_gettime(CLOCK_MONOTONIC, &start);
	votequorum_finalize(shared);
	while (pthread_tryjoin_np(thread, &result) != 0) {
		pthread_kill(thread, SIGUSR1);
		usleep(1000);
	}
	clock_gettime(CLOCK_MONOTONIC, &end);
	waited_ms = (end.tv_sec - start.tv_sec) * 1000 + (end.tv_nsec - start.tv_nsec) / 1000000;
	printf("dispatch %s, %s\n", cs_error_name((int)(intptr_t)result), waited_ms >= 100 ? "later" : "early");
}

static void *with_small_stack(void *argument)
{
	votequorum_handle_t handle = opened();
	unsigned node;
	char name[8] = "device";
	votequorum_ring_id_t ring = {1, 1};

	(void)argument;
	printf("%s", cs_error_name(votequorum_trackstart(handle, 0, CS_TRACK_CURRENT)));
	printf(" %s", cs_error_name(info_of(handle, 0, &node)));
	printf(" %s", cs_error_name(votequorum_qdevice_update(handle, name, name)));
	printf(" %s", cs_error_name(votequorum_qdevice_poll(handle, name, 1, ring)));
	printf(" %s", cs_error_name(votequorum_finalize(handle)));
	handle = opened();
	votequorum_trackstart(handle, 0, CS_TRACK_CURRENT);
	printf("\n");
	printf("%s\n", cs_error_name(votequorum_dispatch(handle, CS_DISPATCH_ALL)));
	return NULL;
}

TEST(calls_work_on_64_kib_stack,
     .original = CRASHES,
     .ours = "CS_OK CS_OK CS_ERR_NOT_EXIST CS_ERR_NOT_EXIST CS_OK\n"
	     "  event nodes context=0 ring=1.+0 nodes=1\n"
	     "  event quorum context=0 quorate=1 nodes=1:1\n"
	     "CS_OK\n")
{
	pthread_attr_t attributes;
	pthread_t thread;

	pthread_attr_init(&attributes);
	pthread_attr_setstacksize(&attributes, 64 * 1024);
	/* A stack overflow must hit the guard, not other memory. */
	pthread_attr_setguardsize(&attributes, 4 * 1024 * 1024);
	pthread_create(&thread, &attributes, with_small_stack, NULL);
	pthread_join(thread, NULL);
}

/* Says nothing: printf() would need more stack than the library. */
static void *call_everything(void *argument)
{
	votequorum_ring_id_t ring = {1, 1};
	votequorum_handle_t handle;
	struct votequorum_info info;
	static void *context;
	static int fd;

	(void)argument;
	votequorum_initialize(&handle, NULL);
	votequorum_fd_get(handle, &fd);
	votequorum_context_get(handle, &context);
	votequorum_getinfo(handle, 0, &info);
	votequorum_setvotes(handle, 99, 1);
	votequorum_trackstart(handle, 0, CS_TRACK_CURRENT);
	votequorum_dispatch(handle, CS_DISPATCH_ALL);
	votequorum_qdevice_update(handle, "device", "other");
	votequorum_qdevice_poll(handle, "device", 1, ring);
	votequorum_finalize(handle);
	return NULL;
}

TEST(calls_use_at_most_16_kib_of_stack, .original = CRASHES, .ours = "16 KiB or less\n")
{
	print_stack_use(call_everything);
}
