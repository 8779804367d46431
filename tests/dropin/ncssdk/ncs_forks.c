/*
 * Forks, and callbacks run by ncs_dispatch(). Prints a line for each step; some lines are commands for the harness.
 * Usage: ncs_forks CASE
 */
#include "ncs_common.h"

#include <sched.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>

static void report_child(pid_t child)
{
	UINT32 epoch;
	int status = -1;

	waitpid(child, &status, 0);
	printf("child %d", status);
	printf(" parent %s", ncs_return_name(NCS_Query_Epoch(first, &epoch, &epoch)));
	PRINT_RESULT(NCS_Lock(first, key, 3));
	printf(" %s\n", ncs_return_name(NCS_UnLock(first, key, 3)));
}

TEST(forked_child_inherits_no_handle,
     .ours = "inherited NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE\n"
	     "own NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS\n"
	     "child 0 parent NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS\n"
	     "deregister NCS_SUCCESS\n")
{
	UINT32 epoch;
	pid_t child;

	first = registered(ignore);
	child = fork();
	if (child == 0) {
		alarm(time_limit());
		printf("inherited %s", ncs_return_name(NCS_Query_Epoch(first, &epoch, &epoch)));
		PRINT_RESULT(NCS_Lock(first, key, 3));
		PRINT_RESULT(NCS_Rebuild_Database(first));
		printf(" %s\n", ncs_return_name(NCS_Deregister(first)));
		second = registered(ignore);
		printf("own %s", ncs_return_name(NCS_Lock(second, key, 3)));
		PRINT_RESULT(NCS_UnLock(second, key, 3));
		printf(" %s\n", ncs_return_name(NCS_Deregister(second)));
		exit(0);
	}
	report_child(child);
	printf("deregister %s\n", ncs_return_name(NCS_Deregister(first)));
}

static atomic_int forked;

static void fork_here(NCS_HANDLE Handle, UINT32 GroupEpoch, UINT32 Members, UINT32 FailedMask,
		      UINT32 MasterMask)
{
	(void)Handle, (void)GroupEpoch, (void)Members, (void)FailedMask, (void)MasterMask;
	forked = fork();
	if (forked == 0) {
		alarm(time_limit());
		printf("child %s\n", ncs_return_name(NCS_Deregister(Handle)));
		return;
	}
	sem_post(&begun);
}

/* The child's only thread is the library's: it ends with the callback. */
TEST(child_forked_in_callback_ends_with_it,
     .ours = "child NCS_BAD_HANDLE\n"
	     "child 0 parent NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS\n"
	     "deregister NCS_SUCCESS\n")
{
	first = registered(fork_here);
	sem_wait(&begun);
	report_child(forked);
	printf("deregister %s\n", ncs_return_name(NCS_Deregister(first)));
}

static void *dispatch_first(void *unused)
{
	announce_myself();
	answer = ncs_dispatch(first, NCS_DISPATCH_BLOCKING);
	return unused;
}

static void *dispatch_one(void *unused)
{
	announce_myself();
	answer = ncs_dispatch(first, NCS_DISPATCH_ONE);
	return unused;
}

TEST(deregister_ends_dispatch,
     .ours = "fd NCS_SUCCESS\n"
	     "deregister NCS_SUCCESS\n"
	     "dispatch NCS_BAD_HANDLE\n"
	     "fd NCS_SUCCESS\n"
	     "deregister NCS_SUCCESS\n"
	     "dispatch NCS_BAD_HANDLE\n")
{
	void *(*const ways[])(void *) = { dispatch_first, dispatch_one };

	for (int i = 0; i < 2; i++) {
		struct pollfd ready = { .events = POLLIN };
		pthread_t thread;

		first = registered(ignore);
		printf("fd %s\n", ncs_return_name(ncs_fd_get(first, &ready.fd)));
		ncs_dispatch(first, NCS_DISPATCH_ALL);
		thread = started(ways[i], NULL);
		wait_until_it_sleeps();
		printf("deregister %s\n", ncs_return_name(NCS_Deregister(first)));
		pthread_join(thread, NULL);
		printf("dispatch %s\n", ncs_return_name(answer));
	}
}

static pthread_t callback_thread;
static int callbacks;

static void note_thread(NCS_HANDLE Handle, UINT32 GroupEpoch, UINT32 Members, UINT32 FailedMask,
			UINT32 MasterMask)
{
	(void)Handle, (void)GroupEpoch, (void)Members, (void)FailedMask, (void)MasterMask;
	callback_thread = pthread_self();
	callbacks++;
}

/* All callbacks run in the dispatching thread, the first one included. */
TEST(dispatch_flags_select_callbacks,
     .ours = "fd NCS_SUCCESS same NCS_SUCCESS 1\n"
	     "nothing due 0 NCS_SUCCESS 0\n"
	     "due 1 one NCS_SUCCESS still due 1 other NCS_SUCCESS nothing due 0 callbacks 2 "
	     "mine 1\n"
	     "due 1 callbacks 4\n"
	     "deregister NCS_SUCCESS NCS_SUCCESS\n")
{
	struct pollfd ready = { .events = POLLIN };
	int again = -1;

	printf("fd %s", ncs_return_name(ncs_fd_get(0, &ready.fd)));
	printf(" same %s", ncs_return_name(ncs_fd_get(0, &again)));
	printf(" %d\n", ready.fd == again);
	printf("nothing due %d", poll(&ready, 1, 0));
	PRINT_RESULT(ncs_dispatch(0, NCS_DISPATCH_ALL));
	printf(" %d\n", callbacks);
	first = registered(note_thread);
	second = registered(note_thread);
	printf("due %d", poll(&ready, 1, -1));
	printf(" one %s", ncs_return_name(ncs_dispatch(second, NCS_DISPATCH_ONE)));
	printf(" still due %d", poll(&ready, 1, 0));
	printf(" other %s", ncs_return_name(ncs_dispatch(0, NCS_DISPATCH_ONE)));
	printf(" nothing due %d callbacks %d mine %d\n", poll(&ready, 1, 0), callbacks,
	       pthread_equal(callback_thread, pthread_self()) != 0);
	daemon_order("kill");
	printf("due %d", poll(&ready, 1, -1));
	while (callbacks < 4 && poll(&ready, 1, -1) == 1) {
		ncs_dispatch(0, NCS_DISPATCH_ONE);
	}
	printf(" callbacks %d\n", callbacks);
	printf("deregister %s", ncs_return_name(NCS_Deregister(first)));
	printf(" %s\n", ncs_return_name(NCS_Deregister(second)));
}

TEST(deregister_drops_only_callbacks_of_its_handle, .ours = "NCS_SUCCESS NCS_SUCCESS callbacks 1 due 0\n")
{
	struct pollfd ready = { .events = POLLIN };

	ncs_fd_get(0, &ready.fd);
	first = registered(note_thread);
	second = registered(ignore);
	printf("%s", ncs_return_name(NCS_Deregister(second)));
	PRINT_RESULT(ncs_dispatch(first, NCS_DISPATCH_ALL));
	printf(" callbacks %d due %d\n", callbacks, poll(&ready, 1, 0));
}

/* Shared by two processes. */
struct meeting {
	atomic_int registered, has_lock, was_refused;
};

static void until(atomic_int *count, int value)
{
	while (atomic_load(count) < value) {
		usleep(1000);
	}
}

/* One of two programs with process id 1 in containers of their own. Returns the number of failed steps. */
static int contained(struct meeting *meeting, int which)
{
	int wrong = getpid() != 1;
	UINT32 holder = 0;

	if (which == 2) {
		until(&meeting->registered, 1);
	}
	first = registered(ignore);
	atomic_fetch_add(&meeting->registered, 1);
	until(&meeting->registered, 2);
	if (which == 1) {
		wrong += NCS_Lock(first, key, 3) != NCS_SUCCESS;
		atomic_store(&meeting->has_lock, 1);
		until(&meeting->was_refused, 1);
	} else {
		until(&meeting->has_lock, 1);
		wrong += NCS_TryLock(first, key, 3, &holder) != NCS_TRYLOCK_HELD || holder != 1;
		atomic_store(&meeting->was_refused, 1);
		wrong += NCS_Lock(first, key, 3) != NCS_SUCCESS;
	}
	wrong += NCS_UnLock(first, key, 3) != NCS_SUCCESS;
	return wrong + (NCS_Deregister(first) != NCS_SUCCESS);
}

/* The exit status of a child. */
static int outcome(pid_t child)
{
	int status;

	return waitpid(child, &status, 0) == child && WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

TEST(same_pid_in_another_container_is_admitted, .ours = "wrong 0 0\n")
{
	struct meeting *meeting = mmap(NULL, sizeof(*meeting), PROT_READ | PROT_WRITE,
				       MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	pid_t outside[2], inside;

	for (int which = 1; which <= 2; which++) {
		outside[which - 1] = fork();
		if (outside[which - 1] == 0) {
			alarm(time_limit());
			if (unshare(CLONE_NEWPID) != 0 || (inside = fork()) < 0) {
				exit(100);
			}
			if (inside == 0) {
				/* Process 1 of a container is not ended by SIGALRM. */
				prctl(PR_SET_PDEATHSIG, SIGKILL);
				exit(contained(meeting, which));
			}
			exit(outcome(inside));
		}
	}
	printf("wrong %d", outcome(outside[0]));
	printf(" %d\n", outcome(outside[1]));
}

int main(int count, char *arguments[])
{
	return run_ncs_test(count, arguments);
}
