/*
 * Threads, and the daemon's end. Prints a line for each step; some lines are commands for the harness.
 * Usage: ncs_threads CASE
 */
#include "ncs_common.h"

static sem_t go_on;
static atomic_int ended;

/* Returns when the test allows it. */
static void stay(NCS_HANDLE Handle, UINT32 GroupEpoch, UINT32 Members, UINT32 FailedMask,
		 UINT32 MasterMask)
{
	(void)Handle, (void)GroupEpoch, (void)Members, (void)FailedMask, (void)MasterMask;
	sem_post(&begun);
	sem_wait(&go_on);
	ended++;
}

static void *deregister_first(void *unused)
{
	announce_myself();
	printf("deregister %s", ncs_return_name(NCS_Deregister(first)));
	printf(", callbacks ended %d\n", ended);
	return unused;
}

TEST(deregister_waits_for_running_callback,
     .ours = "waiting\nderegister NCS_SUCCESS, callbacks ended 1\n")
{
	pthread_t thread;

	first = registered(stay);
	sem_wait(&begun);
	thread = started(deregister_first, NULL);
	wait_until_it_sleeps();
	printf("waiting\n");
	sem_post(&go_on);
	pthread_join(thread, NULL);
}

TEST(running_callback_delays_no_call,
     .ours = "lock NCS_SUCCESS unlock NCS_SUCCESS query NCS_SUCCESS another NCS_SUCCESS\n"
	     "deregister NCS_SUCCESS\n")
{
	UINT32 epoch;

	first = registered(stay);
	sem_wait(&begun);
	printf("lock %s", ncs_return_name(NCS_Lock(first, key, 3)));
	printf(" unlock %s", ncs_return_name(NCS_UnLock(first, key, 3)));
	printf(" query %s", ncs_return_name(NCS_Query_Epoch(first, &epoch, &epoch)));
	second = registered(ignore);
	printf(" another %s\n", ncs_return_name(NCS_Deregister(second)));
	sem_post(&go_on);
	printf("deregister %s\n", ncs_return_name(NCS_Deregister(first)));
}

static void *lock_with_second(void *unused)
{
	announce_myself();
	answer = NCS_Lock(second, key, 3);
	pthread_testcancel();
	return unused;
}

static void join(pthread_t thread)
{
	void *result;

	pthread_join(thread, &result);
	printf("lock %s, %s\n", ncs_return_name(answer),
	       result == PTHREAD_CANCELED ? "cancelled" : "not cancelled");
}

static pthread_t waiting_for_lock(void)
{
	pthread_t thread;

	first = registered(ignore);
	second = registered(ignore);
	printf("first %s\n", ncs_return_name(NCS_Lock(first, key, 3)));
	thread = started(lock_with_second, NULL);
	wait_until_it_sleeps();
	return thread;
}

TEST(waiting_lock_is_granted_on_unlock,
     .ours = "first NCS_SUCCESS\n"
	     "unlock NCS_SUCCESS\n"
	     "lock NCS_SUCCESS, not cancelled\n"
	     "deregister NCS_SUCCESS NCS_SUCCESS\n")
{
	pthread_t thread = waiting_for_lock();

	printf("unlock %s\n", ncs_return_name(NCS_UnLock(first, key, 3)));
	join(thread);
	printf("deregister %s", ncs_return_name(NCS_Deregister(first)));
	printf(" %s\n", ncs_return_name(NCS_Deregister(second)));
}

TEST(deregister_ends_waiting_lock,
     .ours = "first NCS_SUCCESS\n"
	     "deregister NCS_SUCCESS\n"
	     "lock NCS_BAD_HANDLE, not cancelled\n"
	     "deregister NCS_SUCCESS\n")
{
	pthread_t thread = waiting_for_lock();

	printf("deregister %s\n", ncs_return_name(NCS_Deregister(second)));
	join(thread);
	printf("deregister %s\n", ncs_return_name(NCS_Deregister(first)));
}

/* A cancelled thread completes its call first, and holds the lock then. */
TEST(cancelled_lock_completes_first,
     .ours = "first NCS_SUCCESS\n"
	     "unlock NCS_SUCCESS\n"
	     "lock NCS_SUCCESS, cancelled\n"
	     "held NCS_TRYLOCK_HELD\n")
{
	pthread_t thread = waiting_for_lock();
	UINT32 holder = 0;

	pthread_cancel(thread);
	printf("unlock %s\n", ncs_return_name(NCS_UnLock(first, key, 3)));
	join(thread);
	printf("held %s\n", ncs_return_name(NCS_TryLock(first, key, 3, &holder)));
}

static atomic_int last_members = -1;
static atomic_uint reregister = 99;

static void leave(NCS_HANDLE Handle, UINT32 GroupEpoch, UINT32 Members, UINT32 FailedMask,
		  UINT32 MasterMask)
{
	NCS_HANDLE none = 77;

	(void)Handle, (void)GroupEpoch, (void)FailedMask, (void)MasterMask;
	if (Members == 0) {
		reregister = NCS_Register("threads", ignore, &none);
	}
	last_members = (int)Members;
	sem_post(&begun);
}

TEST(killed_daemon_ends_membership,
     .ours = "first NCS_SUCCESS\n"
	     "lock NCS_NOT_MEMBER, not cancelled\n"
	     "members 0 registering in there NCS_NOT_MEMBER\n"
	     "query NCS_NOT_MEMBER lock NCS_NOT_MEMBER unlock NCS_NOT_MEMBER trylock "
	     "NCS_NOT_MEMBER database NCS_NOT_SUPPORTED\n"
	     "deregister NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS, again NCS_BAD_HANDLE\n"
	     "register NCS_NOT_MEMBER\n")
{
	pthread_t thread = waiting_for_lock();
	NCS_HANDLE third = registered(leave);
	UINT32 one, two;

	sem_wait(&begun);
	daemon_order("kill");
	join(thread);
	sem_wait(&begun);
	printf("members %d registering in there %s\n", last_members, ncs_return_name(reregister));
	printf("query %s", ncs_return_name(NCS_Query_Epoch(third, &one, &two)));
	printf(" lock %s", ncs_return_name(NCS_Lock(third, key, 3)));
	printf(" unlock %s", ncs_return_name(NCS_UnLock(first, key, 3)));
	printf(" trylock %s", ncs_return_name(NCS_TryLock(third, key, 3, &one)));
	printf(" database %s\n", ncs_return_name(NCS_Rebuild_Database(third)));
	printf("deregister %s", ncs_return_name(NCS_Deregister(first)));
	PRINT_RESULT(NCS_Deregister(second));
	PRINT_RESULT(NCS_Deregister(third));
	printf(", again %s\n", ncs_return_name(NCS_Deregister(third)));
	printf("register %s\n", ncs_return_name(NCS_Register("threads", ignore, &first)));
}

static void *register_once(void *unused)
{
	announce_myself();
	answer = NCS_Register("threads", ignore, &first);
	return unused;
}

/* The kernel resets a connection that the daemon has not accepted yet. */
TEST(daemon_killed_during_register_returns_not_member, .ours = "NCS_NOT_MEMBER\n")
{
	pthread_t thread;

	daemon_order("stop");
	thread = started(register_once, NULL);
	wait_until_it_sleeps();
	daemon_order("kill");
	pthread_join(thread, NULL);
	printf("%s\n", ncs_return_name(answer));
}

static void stay_when_leaving(NCS_HANDLE Handle, UINT32 GroupEpoch, UINT32 Members,
			      UINT32 FailedMask, UINT32 MasterMask)
{
	if (Members == 0) {
		stay(Handle, GroupEpoch, Members, FailedMask, MasterMask);
	}
}

TEST_PART(register_during_callback_is_accepted,
     .ours = "register NCS_SUCCESS, callbacks ended 0\n"
	     "deregister NCS_SUCCESS NCS_SUCCESS, callbacks ended 1\n")
{
	NCS_RETURN result;

	first = registered(stay_when_leaving);
	daemon_order("lose quorum");
	sem_wait(&begun);
	daemon_order("regain quorum");
	while ((result = NCS_Register("threads", ignore, &second)) == NCS_NOT_MEMBER) {
		sched_yield();
	}
	printf("register %s, callbacks ended %d\n", ncs_return_name(result), ended);
	sem_post(&go_on);
	printf("deregister %s", ncs_return_name(NCS_Deregister(first)));
	PRINT_RESULT(NCS_Deregister(second));
	printf(", callbacks ended %d\n", ended);
}

/* More requests than fit into a suspended daemon's socket. */
#define MANY 1200

static atomic_int granted;

static void *lock_my_own(void *number)
{
	announce_myself();
	if (NCS_Lock(first, &number, sizeof(number)) == NCS_SUCCESS) {
		granted++;
	}
	return NULL;
}

/* Requests for which a suspended daemon has no room are sent when it continues. */
TEST(requests_to_suspended_daemon_are_sent_later,
     .ours = "granted 0\ngranted 1200\nderegister NCS_SUCCESS\n")
{
	static pthread_t threads[MANY];
	pthread_attr_t small;

	pthread_attr_init(&small);
	pthread_attr_setstacksize(&small, 256 * 1024);
	first = registered(ignore);
	daemon_order("stop");
	for (uintptr_t i = 0; i < MANY; i++) {
		atomic_store(&tid, 0);
		if (pthread_create(&threads[i], &small, lock_my_own, (void *)i) != 0) {
			exit(1);
		}
		wait_until_it_sleeps();
	}
	printf("granted %d\n", granted);
	daemon_order("continue");
	for (int i = 0; i < MANY; i++) {
		pthread_join(threads[i], NULL);
	}
	printf("granted %d\n", granted);
	printf("deregister %s\n", ncs_return_name(NCS_Deregister(first)));
}

int main(int count, char *arguments[])
{
	sem_init(&go_on, 0, 0);
	return run_ncs_test(count, arguments);
}
