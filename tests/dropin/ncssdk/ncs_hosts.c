/*
 * Host programs with signals, forks, small stacks, exec, and without descriptors or shared memory. Prints a line for
 * each step; some lines are commands for the harness.
 * Usage: ncs_hosts CASE
 */
#include "ncs_common.h"
#include "signals.h"
#include "resources.h"
#include "shared_memory.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <sys/resource.h>

/* Calls every function once; returns whether all succeeded. */
static int everything(void)
{
	UINT32 epoch, members, holder;
	NCS_HANDLE handle = 0;
	int right = NCS_Register("hosts", ignore, &handle) == NCS_SUCCESS;

	right &= NCS_Query_Epoch(handle, &epoch, &members) == NCS_SUCCESS && members == 1;
	right &= NCS_Lock(handle, key, 3) == NCS_SUCCESS;
	right &= NCS_TryLock(handle, key, 3, &holder) == NCS_TRYLOCK_HELD && holder == 1;
	right &= NCS_UnLock(handle, key, 3) == NCS_SUCCESS;
	right &= NCS_Deregister(handle) == NCS_SUCCESS;
	return right;
}

TEST(signals_interrupt_no_call, .ours = "none failed, signals\n")
{
	int failed = 0;

	start_ticks();
	for (int i = 0; i < 200 || ticks < 100; i++) {
		failed += !everything();
	}
	printf("%s failed, signals\n", failed == 0 ? "none" : "some");
}

/* Signals sent to a thread while it is busy, in a callback, or waiting. */
#define MANY 600

static atomic_int failures;

/* The signals interrupt all calls of the callback. */
static void ask_under_signals(NCS_HANDLE Handle, UINT32 GroupEpoch, UINT32 Members,
			      UINT32 FailedMask, UINT32 MasterMask)
{
	timer_t timer = start_ticks_here();
	int until = ticks + MANY;

	(void)FailedMask, (void)MasterMask;
	while (ticks < until) {
		UINT32 epoch, members;

		failures += NCS_Query_Epoch(Handle, &epoch, &members) != NCS_SUCCESS ||
			    epoch != GroupEpoch || members != Members;
		failures += NCS_Lock(Handle, "callback", 8) != NCS_SUCCESS;
		failures += NCS_UnLock(Handle, "callback", 8) != NCS_SUCCESS;
		failures += !everything();
	}
	timer_delete(timer);
	sem_post(&begun);
}

TEST(signals_in_callback_interrupt_no_call,
     .ours = "on the thread 0 deregister NCS_SUCCESS\n"
	     "dispatch NCS_SUCCESS failures 0 deregister NCS_SUCCESS\n")
{
	int fd;

	first = registered(ask_under_signals);
	while (sem_wait(&begun) != 0) {
	}
	printf("on the thread %d deregister %s\n", failures, ncs_return_name(NCS_Deregister(first)));
	ncs_fd_get(0, &fd);
	first = registered(ask_under_signals);
	printf("dispatch %s", ncs_return_name(ncs_dispatch(first, NCS_DISPATCH_ONE)));
	printf(" failures %d deregister %s\n", failures, ncs_return_name(NCS_Deregister(first)));
}

static void *wait_under_signals(void *flags)
{
	timer_t timer = start_ticks_here();

	announce_myself();
	answer = flags == NULL ? NCS_Lock(second, key, 3) : ncs_dispatch(second, NCS_DISPATCH_ONE);
	timer_delete(timer);
	return NULL;
}

/* A signal does not end a wait. */
TEST(signals_end_no_wait,
     .ours = "first NCS_SUCCESS waits 1 unlock NCS_SUCCESS second NCS_SUCCESS\n"
	     "waits 1 deregister NCS_SUCCESS dispatch NCS_BAD_HANDLE deregister NCS_SUCCESS\n")
{
	int fd, until;
	pthread_t thread;

	first = registered(ignore);
	second = registered(ignore);
	printf("first %s", ncs_return_name(NCS_Lock(first, key, 3)));
	answer = 77;
	until = ticks + MANY;
	thread = started(wait_under_signals, NULL);
	while (ticks < until) {
		usleep(1000);
	}
	printf(" waits %d", answer == 77);
	printf(" unlock %s", ncs_return_name(NCS_UnLock(first, key, 3)));
	pthread_join(thread, NULL);
	printf(" second %s\n", ncs_return_name(answer));
	ncs_fd_get(second, &fd);
	answer = 77;
	until = ticks + MANY;
	thread = started(wait_under_signals, &fd);
	while (ticks < until) {
		usleep(1000);
	}
	printf("waits %d", answer == 77);
	printf(" deregister %s", ncs_return_name(NCS_Deregister(second)));
	pthread_join(thread, NULL);
	printf(" dispatch %s deregister %s\n", ncs_return_name(answer),
	       ncs_return_name(NCS_Deregister(first)));
}

static void *lock_with_second(void *unused)
{
	announce_myself();
	answer = NCS_Lock(second, key, 3);
	return unused;
}

TEST(fork_during_lock_wait_leaves_parent_waiting,
     .ours = "first NCS_SUCCESS\n"
	     "child NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_SUCCESS\n"
	     "child 0 unlock NCS_SUCCESS second NCS_SUCCESS\n")
{
	pthread_t thread;
	pid_t child;
	int status = -1;

	first = registered(ignore);
	second = registered(ignore);
	printf("first %s\n", ncs_return_name(NCS_Lock(first, key, 3)));
	thread = started(lock_with_second, NULL);
	wait_until_it_sleeps();
	child = fork();
	if (child == 0) {
		alarm(time_limit());
		printf("child");
		PRINT_RESULT(NCS_UnLock(first, key, 3));
		PRINT_RESULT(NCS_Deregister(second));
		first = registered(ignore);
		PRINT_RESULT(NCS_Lock(first, "other", 5));
		printf("\n");
		exit((int)NCS_Deregister(first));
	}
	waitpid(child, &status, 0);
	printf("child %d unlock", status);
	PRINT_RESULT(NCS_UnLock(first, key, 3));
	pthread_join(thread, NULL);
	printf(" second %s\n", ncs_return_name(answer));
}

/* What an executed program inherits from a registered one. */
TEST(executed_program_inherits_no_descriptor, .ours = "executed 1, sockets 0, usable 1\n")
{
	char line[256];
	int sockets = 0;
	FILE *list;

	first = registered(ignore);
	/* The preload library of a simulated run numbers its own descriptors from 960. */
	list = popen("ls -l /proc/self/fd | grep -v ' 9[6-9][0-9] -> '; cat /proc/self/maps", "r");
	while (list != NULL && fgets(line, sizeof(line), list) != NULL) {
		sockets += strstr(line, "socket:") != NULL || strstr(line, "eventfd") != NULL ||
			   strstr(line, "/qb-") != NULL;
	}
	printf("executed %d, sockets %d, usable %d\n", list != NULL && pclose(list) == 0, sockets,
	       NCS_Deregister(first) == NCS_SUCCESS);
}

/* Allows no more descriptors, then one more, and so on, so that every step of registering fails once. */
TEST(register_fails_without_descriptors,
     .ours = "refused 1, otherwise 0, at last NCS_SUCCESS, lost: descriptors 0, rings 0, memory "
	     "none\n")
{
	NCS_RETURN result = NCS_FAILURE;
	int refused = 0, others = 0, last = 3;
	struct resources before;
	struct rlimit usual;

	getrlimit(RLIMIT_NOFILE, &usual);
	everything();
	before = at_rest(1);
	while (fcntl(last, F_GETFD) == 0) {
		last++;
	}
	for (int spare = 0; spare < 40 && result != NCS_SUCCESS; spare++) {
		struct rlimit limit = {(rlim_t)(last + spare), usual.rlim_max};

		setrlimit(RLIMIT_NOFILE, &limit);
		result = NCS_Register("hosts", ignore, &first);
		refused += result == NCS_NO_RESOURCES;
		if (result != NCS_NO_RESOURCES && result != NCS_SUCCESS) {
			fprintf(stderr, "with %d: %s\n", spare, ncs_return_name(result));
			others++;
		}
	}
	/* at_rest() opens files, possibly before the library has closed its connections. */
	setrlimit(RLIMIT_NOFILE, &usual);
	NCS_Deregister(first);
	fprintf(stderr, "refused %d times\n", refused);
	printf("refused %d, otherwise %d, at last %s, ", refused > 3, others, ncs_return_name(result));
	at_rest(1);
	print_lost(&before);
}

static void *everything_here(void *right)
{
	*(int *)right = everything();
	return NULL;
}

TEST(stack_of_64_kib_suffices, .ours = "right 1\n")
{
	pthread_attr_t small;
	pthread_t thread;
	int right = 0;

	pthread_attr_init(&small);
	pthread_attr_setstacksize(&small, 64 << 10);
	pthread_create(&thread, &small, everything_here, &right);
	pthread_join(thread, NULL);
	printf("right %d\n", right);
}

/* The library stays loaded, since its threads may still run. */
TEST(reloading_leaks_nothing,
     .ours = "used 1000, right 200, lost: descriptors 0, rings 0, memory none\n")
{
	struct resources before;
	int used = 0, there = 0;

	everything();
	before = at_rest(1);
	for (int i = 0; i < 1000; i++) {
		void *library = dlopen("libncssdk.so.1", RTLD_NOW | RTLD_LOCAL);

		used += library != NULL && dlclose(library) == 0;
		there += i % 5 == 0 && everything();
	}
	printf("used %d, right %d, ", used, there);
	at_rest(1);
	print_lost(&before);
}

/* With more space in /dev/shm each time, until all connections fit. A step is a quarter of a ring,
 * so each ring of each connection fails. */
TEST(register_fails_when_shared_memory_is_full,
     .ours = "refused 1, otherwise 0, at last NCS_SUCCESS, lost: descriptors 0, rings 0, memory "
	     "none\n")
{
	unsigned long usual = shared_memory_in_all(), spare = 0;
	NCS_RETURN result = NCS_FAILURE;
	int refused = 0, others = 0;
	struct resources before;

	everything();
	before = at_rest(1);
	for (; result != NCS_SUCCESS && others == 0 && spare < usual; spare += 256) {
		if (resize_shared_memory(shared_memory_used_at_rest() + 24 + spare) != 0) {
			break;
		}
		result = NCS_Register("hosts", ignore, &first);
		refused += result == NCS_NO_RESOURCES;
		others += result != NCS_NO_RESOURCES && result != NCS_SUCCESS;
	}
	resize_shared_memory(usual);
	NCS_Deregister(first);
	printf("refused %d, otherwise %d, at last %s, ", refused > 3, others, ncs_return_name(result));
	at_rest(1);
	print_lost(&before);
}

/* An empty /dev/shm, and a read-only one. */
TEST(register_fails_without_shared_memory,
     .ours = "register NCS_NOT_MEMBER, register NCS_FAILURE, then right 1, lost: descriptors 0, "
	     "rings 0, memory none\n")
{
	struct resources before;

	if (!have_own_mounts()) {
		exit(1);
	}
	everything();
	before = at_rest(1);
	for (int read_only = 0; read_only <= 1; read_only++) {
		if (!hide_shared_memory(read_only)) {
			exit(1);
		}
		printf("register %s, ", ncs_return_name(NCS_Register("hosts", ignore, &first)));
		umount("/dev/shm");
	}
	printf("then right %d, ", everything());
	at_rest(1);
	print_lost(&before);
}

int main(int count, char *arguments[])
{
	return run_ncs_test(count, arguments);
}
