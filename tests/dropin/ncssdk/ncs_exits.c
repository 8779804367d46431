/*
 * Threads leave functions and callbacks by exit, cancellation and jumps. Later callbacks still run, and locks
 * become free.
 * Usage: ncs_exits CASE
 */
#include "ncs_common.h"

#include <setjmp.h>
#include <signal.h>
#include <sys/time.h>
#include <time.h>

#define HANDLES 3

static atomic_int callbacks;

static void exit_thread(NCS_HANDLE Handle, UINT32 GroupEpoch, UINT32 Members, UINT32 FailedMask,
			UINT32 MasterMask)
{
	(void)Handle, (void)GroupEpoch, (void)Members, (void)FailedMask, (void)MasterMask;
	callbacks++;
	pthread_exit(NULL);
}

static void cancel_thread(NCS_HANDLE Handle, UINT32 GroupEpoch, UINT32 Members, UINT32 FailedMask,
			  UINT32 MasterMask)
{
	(void)Handle, (void)GroupEpoch, (void)Members, (void)FailedMask, (void)MasterMask;
	callbacks++;
	pthread_cancel(pthread_self());
	pthread_testcancel();
}

/* Each handle gets its first callback, although every callback ends its thread. */
static void end_in_callbacks(NCS_EPOCH_CHANGE_CALLBACK *callback)
{
	NCS_HANDLE handles[HANDLES];

	for (int i = 0; i < HANDLES; i++) {
		handles[i] = registered(callback);
	}
	while (callbacks < HANDLES) {
		usleep(1000);
	}
	printf("callbacks %d, deregister", callbacks);
	for (int i = 0; i < HANDLES; i++) {
		PRINT_RESULT(NCS_Deregister(handles[i]));
	}
	printf("\n");
}

TEST(callback_exit_does_not_stop_later_callbacks,
     .ours = "callbacks 3, deregister NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS\n")
{
	end_in_callbacks(exit_thread);
}

TEST(callback_cancellation_does_not_stop_later_callbacks,
     .ours = "callbacks 3, deregister NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS\n")
{
	end_in_callbacks(cancel_thread);
}

static void *dispatch(void *unused)
{
	ncs_dispatch(0, NCS_DISPATCH_ALL);
	return unused;
}

TEST(dispatched_callback_may_exit_thread,
     .ours = "fd NCS_SUCCESS\ncallbacks 1, deregister NCS_SUCCESS\n")
{
	int fd;

	printf("fd %s\n", ncs_return_name(ncs_fd_get(0, &fd)));
	first = registered(exit_thread);
	pthread_join(started(dispatch, NULL), NULL);
	printf("callbacks %d, deregister %s\n", callbacks, ncs_return_name(NCS_Deregister(first)));
}

static void exit_in_handler(int signal)
{
	(void)signal;
	pthread_exit(NULL);
}

static void *lock_with_second(void *unused)
{
	pthread_setcanceltype(PTHREAD_CANCEL_ASYNCHRONOUS, NULL);
	announce_myself();
	answer = NCS_Lock(second, key, 3);
	printf("lock %s\n", ncs_return_name(answer));
	return unused;
}

/* The lock is granted to a thread that no longer waits, and must be released. */
static void leave_lock_by(void (*end)(pthread_t thread))
{
	pthread_t thread;
	UINT32 holder;
	NCS_RETURN result;

	first = registered(ignore);
	second = registered(ignore);
	printf("first %s\n", ncs_return_name(NCS_Lock(first, key, 3)));
	thread = started(lock_with_second, NULL);
	wait_until_it_sleeps();
	end(thread);
	pthread_join(thread, NULL);
	printf("unlock %s\n", ncs_return_name(NCS_UnLock(first, key, 3)));
	while ((result = NCS_TryLock(first, key, 3, &holder)) == NCS_TRYLOCK_HELD) {
		usleep(100000);
	}
	printf("free again %s, deregister", ncs_return_name(result));
	PRINT_RESULT(NCS_Deregister(first));
	PRINT_RESULT(NCS_Deregister(second));
	printf("\n");
}

static void exit_by_signal(pthread_t thread)
{
	signal(SIGUSR1, exit_in_handler);
	pthread_kill(thread, SIGUSR1);
}

static void cancel(pthread_t thread)
{
	pthread_cancel(thread);
}

TEST(lock_of_exited_thread_becomes_free,
     .ours = "first NCS_SUCCESS\n"
	     "unlock NCS_SUCCESS\n"
	     "free again NCS_SUCCESS, deregister NCS_SUCCESS NCS_SUCCESS\n")
{
	leave_lock_by(exit_by_signal);
}

TEST(lock_of_cancelled_thread_becomes_free,
     .ours = "first NCS_SUCCESS\n"
	     "unlock NCS_SUCCESS\n"
	     "free again NCS_SUCCESS, deregister NCS_SUCCESS NCS_SUCCESS\n")
{
	leave_lock_by(cancel);
}

static sigjmp_buf before_call;

static void jump(int signal)
{
	(void)signal;
	siglongjmp(before_call, 1);
}

/* Limits a call's duration with a signal handler that jumps. */
static void limit_next_call(void)
{
	const struct itimerval soon = { .it_value = { .tv_usec = 200 * 1000 } };

	signal(SIGALRM, jump);
	setitimer(ITIMER_REAL, &soon, NULL);
}

TEST(jump_out_of_lock_withdraws_request,
     .ours = "first NCS_SUCCESS\n"
	     "unlock NCS_SUCCESS\n"
	     "second NCS_SUCCESS, deregister NCS_SUCCESS NCS_SUCCESS\n")
{
	first = registered(ignore);
	second = registered(ignore);
	printf("first %s\n", ncs_return_name(NCS_Lock(first, key, 3)));
	if (sigsetjmp(before_call, 1) == 0) {
		limit_next_call();
		printf("lock %s\n", ncs_return_name(NCS_Lock(second, key, 3)));
	}
	alarm(time_limit());
	signal(SIGALRM, SIG_DFL);
	printf("unlock %s\n", ncs_return_name(NCS_UnLock(first, key, 3)));
	printf("second %s, deregister", ncs_return_name(NCS_Lock(second, key, 3)));
	PRINT_RESULT(NCS_Deregister(first));
	PRINT_RESULT(NCS_Deregister(second));
	printf("\n");
}

TEST(jump_out_of_register_leaves_sdk_usable,
     .ours = "register NCS_SUCCESS lock NCS_SUCCESS deregister NCS_SUCCESS\n")
{
	daemon_order("stop");
	if (sigsetjmp(before_call, 1) == 0) {
		limit_next_call();
		printf("register %s\n", ncs_return_name(NCS_Register("exits", ignore, &first)));
	}
	alarm(time_limit());
	signal(SIGALRM, SIG_DFL);
	daemon_order("continue");
	printf("register %s", ncs_return_name(NCS_Register("exits", ignore, &second)));
	printf(" lock %s", ncs_return_name(NCS_Lock(second, key, 3)));
	printf(" deregister %s\n", ncs_return_name(NCS_Deregister(second)));
}

/* Repetitions. */
#define TIMES 300

static void call_every_function(void)
{
	UINT32 epoch, members, holder, pools;
	int fd;

	NCS_Register("exits", ignore, &second);
	ncs_fd_get(second, &fd);
	ncs_dispatch(second, NCS_DISPATCH_ALL);
	NCS_Query_Epoch(second, &epoch, &members);
	NCS_WherePools(second, &pools, NULL);
	NCS_Rebuild_Database(second);
	NCS_Lock(second, key, 3);
	NCS_TryLock(second, "another", 7, &holder);
	NCS_UnLock(second, key, 3);
	NCS_Deregister(second);
}

static void *call_until_killed(void *unused)
{
	announce_myself();
	for (;;) {
		call_every_function();
	}
	return unused;
}

/* Deregisters the handle that was left behind, if any. Its locks must be free then. */
static void clean_up(void)
{
	UINT32 holder;
	NCS_RETURN result = NCS_Deregister(second);

	if (result != NCS_SUCCESS && result != NCS_BAD_HANDLE) {
		printf("deregister %s\n", ncs_return_name(result));
	}
	while ((result = NCS_TryLock(first, key, 3, &holder)) == NCS_TRYLOCK_HELD) {
		usleep(1000);
	}
	if (result != NCS_SUCCESS || NCS_UnLock(first, key, 3) != NCS_SUCCESS) {
		printf("trylock %s\n", ncs_return_name(result));
	}
}

TEST(threads_exit_at_random_points, .ours = "deregister NCS_SUCCESS\n")
{
	signal(SIGUSR1, exit_in_handler);
	first = registered(ignore);
	for (int i = 0; i < TIMES; i++) {
		pthread_t thread = started(call_until_killed, NULL);

		while (atomic_load(&tid) == 0) {
			sched_yield();
		}
		usleep((useconds_t)(rand() % 3000));
		pthread_kill(thread, SIGUSR1);
		pthread_join(thread, NULL);
		clean_up();
	}
	printf("deregister %s\n", ncs_return_name(NCS_Deregister(first)));
}

TEST(calls_jump_at_random_points, .ours = "deregister NCS_SUCCESS\n")
{
	static volatile int i;

	signal(SIGUSR1, jump);
	first = registered(ignore);
	for (i = 0; i < TIMES; i++) {
		struct sigevent event = { .sigev_notify = SIGEV_THREAD_ID, .sigev_signo = SIGUSR1 };
		struct itimerspec soon = { .it_value = { .tv_nsec = 1 + rand() % 3000000 } };
		timer_t timer;

		event._sigev_un._tid = (pid_t)syscall(SYS_gettid);
		if (sigsetjmp(before_call, 1) == 0) {
			timer_create(CLOCK_MONOTONIC, &event, &timer);
			timer_settime(timer, 0, &soon, NULL);
			for (;;) {
				call_every_function();
			}
		}
		clean_up();
	}
	printf("deregister %s\n", ncs_return_name(NCS_Deregister(first)));
}

int main(int count, char *arguments[])
{
	return run_ncs_test(count, arguments);
}
