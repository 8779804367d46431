/*
 * Invalid arguments, and all functions in a callback. Prints a line for each step; runs on a cluster of one
 * node.
 * Usage: ncs_calls CASE
 */
#include "ncs_common.h"

#include <signal.h>

#define UNTOUCHED 0xdeadbeefu

static const char long_key[33] = "0123456789abcdef0123456789abcdef";
static int depth;

static void count_callback(NCS_HANDLE Handle, UINT32 GroupEpoch, UINT32 Members,
			   UINT32 FailedMask, UINT32 MasterMask)
{
	(void)Handle, (void)GroupEpoch, (void)Members, (void)FailedMask, (void)MasterMask;
	depth++;
}

static const char *touched(UINT32 value)
{
	return value == UNTOUCHED ? "untouched" : "written";
}

TEST(invalid_arguments_are_rejected,
     .ours = "register NCS_BAD_PARAMETER NCS_BAD_PARAMETER NCS_BAD_PARAMETER NCS_BAD_PARAMETER "
	     "untouched\n"
	     "query NCS_BAD_PARAMETER NCS_BAD_PARAMETER untouched\n"
	     "lock NCS_BAD_PARAMETER NCS_BAD_PARAMETER NCS_BAD_PARAMETER\n"
	     "trylock NCS_BAD_PARAMETER NCS_BAD_PARAMETER NCS_BAD_PARAMETER NCS_BAD_PARAMETER "
	     "untouched\n"
	     "unlock NCS_BAD_PARAMETER NCS_BAD_PARAMETER NCS_BAD_PARAMETER NCS_BAD_PARAMETER\n"
	     "pools NCS_BAD_PARAMETER NCS_NOT_SUPPORTED untouched\n"
	     "database NCS_NOT_SUPPORTED\n"
	     "fd NCS_BAD_PARAMETER dispatch NCS_BAD_PARAMETER NCS_BAD_PARAMETER "
	     "NCS_BAD_PARAMETER\n"
	     "query NCS_SUCCESS members 1\n"
	     "trylock NCS_SUCCESS unlock NCS_SUCCESS\n"
	     "deregister NCS_SUCCESS\n")
{
	NCS_HANDLE handle = UNTOUCHED;
	UINT32 one = UNTOUCHED;
	UINT32 two = UNTOUCHED;

	printf("register %s", ncs_return_name(NCS_Register(NULL, count_callback, &handle)));
	PRINT_RESULT(NCS_Register("", count_callback, &handle));
	PRINT_RESULT(NCS_Register("calls", NULL, &handle));
	PRINT_RESULT(NCS_Register("calls", count_callback, NULL));
	printf(" %s\n", touched(handle));
	handle = registered(count_callback);
	printf("query %s", ncs_return_name(NCS_Query_Epoch(handle, NULL, &two)));
	PRINT_RESULT(NCS_Query_Epoch(handle, &one, NULL));
	printf(" %s\n", touched(one & two));
	printf("lock %s", ncs_return_name(NCS_Lock(handle, NULL, 4)));
	PRINT_RESULT(NCS_Lock(handle, long_key, 0));
	printf(" %s\n", ncs_return_name(NCS_Lock(handle, long_key, 33)));
	printf("trylock %s", ncs_return_name(NCS_TryLock(handle, NULL, 4, &one)));
	PRINT_RESULT(NCS_TryLock(handle, long_key, 0, &one));
	PRINT_RESULT(NCS_TryLock(handle, long_key, UINT32_MAX, &one));
	PRINT_RESULT(NCS_TryLock(handle, long_key, 4, NULL));
	printf(" %s\n", touched(one));
	printf("unlock %s", ncs_return_name(NCS_UnLock(handle, NULL, 4)));
	PRINT_RESULT(NCS_UnLock(handle, long_key, 0));
	PRINT_RESULT(NCS_UnLock(handle, long_key, 33));
	printf(" %s\n", ncs_return_name(NCS_UnLock(handle, long_key, 4)));
	printf("pools %s", ncs_return_name(NCS_WherePools(handle, NULL, NULL)));
	PRINT_RESULT(NCS_WherePools(handle, &one, NULL));
	printf(" %s\n", touched(one));
	printf("database %s\n", ncs_return_name(NCS_Rebuild_Database(handle)));
	printf("fd %s", ncs_return_name(ncs_fd_get(handle, NULL)));
	printf(" dispatch %s", ncs_return_name(ncs_dispatch(handle, 0)));
	PRINT_RESULT(ncs_dispatch(handle, 4));
	printf(" %s\n", ncs_return_name(ncs_dispatch(handle, NCS_DISPATCH_ALL)));
	/* The rejected calls had no effect. */
	one = two = UNTOUCHED;
	printf("query %s", ncs_return_name(NCS_Query_Epoch(handle, &one, &two)));
	printf(" members %u\n", two);
	printf("trylock %s", ncs_return_name(NCS_TryLock(handle, long_key, 4, &one)));
	printf(" unlock %s\n", ncs_return_name(NCS_UnLock(handle, long_key, 4)));
	printf("deregister %s\n", ncs_return_name(NCS_Deregister(handle)));
}

static void print_local_node(NCS_HANDLE Handle, UINT32 GroupEpoch, UINT32 Members, UINT32 FailedMask,
			     UINT32 MasterMask)
{
	UINT32 own = UNTOUCHED;

	(void)GroupEpoch, (void)Members, (void)FailedMask;
	printf("%s", ncs_return_name(ncs_local_node(Handle, &own)));
	printf(" bit %u, master %d\n", own, own == MasterMask);
	sem_post(&begun);
}

TEST(local_node_is_known_in_every_callback,
     .ours = "NCS_SUCCESS bit 1, master 1\n"
	     "NCS_SUCCESS bit 1, master 0\n"
	     " NCS_BAD_PARAMETER NCS_SUCCESS NCS_BAD_HANDLE untouched\n")
{
	UINT32 own = UNTOUCHED;

	first = registered(print_local_node);
	sem_wait(&begun);
	daemon_order("kill");
	sem_wait(&begun);
	PRINT_RESULT(ncs_local_node(first, NULL));
	PRINT_RESULT(NCS_Deregister(first));
	PRINT_RESULT(ncs_local_node(first, &own));
	printf(" %s\n", touched(own));
}

TEST(timed_lock_gives_up_and_is_not_granted_later,
     .ours = " NCS_SUCCESS NCS_TIMED_OUT NCS_SUCCESS NCS_BAD_PARAMETER NCS_SUCCESS\n")
{
	NCS_HANDLE holder = registered(count_callback);
	NCS_HANDLE waiter = registered(count_callback);

	PRINT_RESULT(ncs_timed_lock(holder, "timed", 5, 600000));
	PRINT_RESULT(ncs_timed_lock(waiter, "timed", 5, 20));
	PRINT_RESULT(NCS_UnLock(holder, "timed", 5));
	PRINT_RESULT(NCS_UnLock(waiter, "timed", 5));
	PRINT_RESULT(ncs_timed_lock(waiter, "timed", 5, 600000));
	printf("\n");
}

static void all_refuse(NCS_HANDLE handle)
{
	UINT32 one = UNTOUCHED;
	UINT32 two = UNTOUCHED;
	int fd = -7;

	printf("%s", ncs_return_name(NCS_Query_Epoch(handle, &one, &two)));
	PRINT_RESULT(NCS_Lock(handle, long_key, 4));
	PRINT_RESULT(NCS_TryLock(handle, long_key, 4, &one));
	PRINT_RESULT(NCS_UnLock(handle, long_key, 4));
	PRINT_RESULT(NCS_Rebuild_Database(handle));
	PRINT_RESULT(NCS_WherePools(handle, &one, NULL));
	PRINT_RESULT(ncs_fd_get(handle, &fd));
	PRINT_RESULT(ncs_dispatch(handle, NCS_DISPATCH_ONE));
	PRINT_RESULT(NCS_Deregister(handle));
	printf(" %s\n", fd == -7 ? touched(one & two) : "written");
}

TEST(invalid_handles_are_rejected,
     .ours = "deregister NCS_SUCCESS\n"
	     "stale NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE "
	     "NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE untouched\n"
	     "another NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE "
	     "NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE "
	     "untouched\n"
	     "usable NCS_SUCCESS NCS_SUCCESS\n"
	     "zero NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE\n")
{
	NCS_HANDLE handle = registered(count_callback);
	UINT32 epoch;

	printf("deregister %s\n", ncs_return_name(NCS_Deregister(handle)));
	printf("stale ");
	all_refuse(handle);
	handle = registered(count_callback);
	printf("another ");
	all_refuse(handle + 1);
	printf("usable %s", ncs_return_name(NCS_Query_Epoch(handle, &epoch, &epoch)));
	printf(" %s\n", ncs_return_name(NCS_Deregister(handle)));
	/* 0 is not a handle; only ncs_fd_get() and ncs_dispatch() accept it. */
	printf("zero %s", ncs_return_name(NCS_Query_Epoch(0, &epoch, &epoch)));
	PRINT_RESULT(NCS_Lock(0, long_key, 4));
	printf(" %s\n", ncs_return_name(NCS_Deregister(0)));
}

TEST(key_length_and_owner_are_checked,
     .ours = "shortest NCS_SUCCESS longest NCS_SUCCESS\n"
	     "others NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS\n"
	     "held NCS_TRYLOCK_HELD by 1\n"
	     "own NCS_TRYLOCK_HELD by 1, again NCS_BAD_PARAMETER\n"
	     "not mine NCS_BAD_PARAMETER\n"
	     "unlock NCS_SUCCESS, again NCS_BAD_PARAMETER\n"
	     "free NCS_SUCCESS untouched\n"
	     "deregister NCS_SUCCESS\n"
	     "given up NCS_SUCCESS\n"
	     "deregister NCS_SUCCESS\n")
{
	NCS_HANDLE one = registered(count_callback);
	NCS_HANDLE other = registered(count_callback);
	UINT32 holder = UNTOUCHED;

	printf("shortest %s", ncs_return_name(NCS_Lock(one, "", 1)));
	printf(" longest %s\n", ncs_return_name(NCS_Lock(one, long_key, 32)));
	/* A key may contain zeros. */
	printf("others %s", ncs_return_name(NCS_TryLock(other, "\0", 2, &holder)));
	PRINT_RESULT(NCS_TryLock(other, long_key, 31, &holder));
	printf(" %s\n", ncs_return_name(NCS_TryLock(other, "\1", 1, &holder)));
	printf("held %s", ncs_return_name(NCS_TryLock(other, long_key, 32, &holder)));
	printf(" by %u\n", holder);
	holder = UNTOUCHED;
	printf("own %s", ncs_return_name(NCS_TryLock(one, long_key, 32, &holder)));
	printf(" by %u", holder);
	printf(", again %s\n", ncs_return_name(NCS_Lock(one, long_key, 32)));
	printf("not mine %s\n", ncs_return_name(NCS_UnLock(other, long_key, 32)));
	printf("unlock %s", ncs_return_name(NCS_UnLock(one, long_key, 32)));
	printf(", again %s\n", ncs_return_name(NCS_UnLock(one, long_key, 32)));
	holder = UNTOUCHED;
	printf("free %s", ncs_return_name(NCS_TryLock(other, long_key, 32, &holder)));
	printf(" %s\n", touched(holder));
	printf("deregister %s\n", ncs_return_name(NCS_Deregister(other)));
	printf("given up %s\n", ncs_return_name(NCS_TryLock(one, long_key, 32, &holder)));
	printf("deregister %s\n", ncs_return_name(NCS_Deregister(one)));
}

static NCS_HANDLE outer;
static sem_t done;

static void call_all(NCS_HANDLE Handle, UINT32 GroupEpoch, UINT32 Members, UINT32 FailedMask,
		     UINT32 MasterMask)
{
	NCS_HANDLE inner = registered(count_callback);
	UINT32 epoch = UNTOUCHED;
	UINT32 members = UNTOUCHED;
	UINT32 holder = UNTOUCHED;

	sigset_t blocked;

	depth += 10;
	pthread_sigmask(SIG_BLOCK, NULL, &blocked);
	printf("blocked %d %d\n", sigismember(&blocked, SIGTERM), sigismember(&blocked, SIGHUP));
	printf("handle written before the callback %d\n", Handle == outer);
	printf("query %s", ncs_return_name(NCS_Query_Epoch(Handle, &epoch, &members)));
	printf(" same %d failed %u master %u\n", epoch == GroupEpoch && members == Members,
	       FailedMask, MasterMask);
	printf("lock %s", ncs_return_name(NCS_Lock(Handle, long_key, 4)));
	printf(" trylock %s", ncs_return_name(NCS_TryLock(inner, long_key, 4, &holder)));
	printf(" by %u", holder);
	printf(" unlock %s\n", ncs_return_name(NCS_UnLock(Handle, long_key, 4)));
	printf("pools %s", ncs_return_name(NCS_WherePools(Handle, &epoch, NULL)));
	printf(" database %s\n", ncs_return_name(NCS_Rebuild_Database(Handle)));
	/* Callbacks run one at a time: the other handle's first callback waits. */
	printf("depth %d", depth);
	printf(" dispatch %s", ncs_return_name(ncs_dispatch(inner, NCS_DISPATCH_ALL)));
	printf(" fd %s", ncs_return_name(ncs_fd_get(inner, (int[1]){ 0 })));
	printf(" dispatch %s", ncs_return_name(ncs_dispatch(inner, NCS_DISPATCH_ALL)));
	printf(" depth %d\n", depth);
	printf("deregister %s", ncs_return_name(NCS_Deregister(inner)));
	printf(" itself %s", ncs_return_name(NCS_Deregister(Handle)));
	printf(" again %s\n", ncs_return_name(NCS_Deregister(Handle)));
	depth += 100;
	sem_post(&done);
}

TEST(callback_may_call_every_function,
     .ours = "fd NCS_SUCCESS\n"
	     "poll 1\n"
	     "blocked 0 1\n"
	     "handle written before the callback 1\n"
	     "query NCS_SUCCESS same 1 failed 0 master 1\n"
	     "lock NCS_SUCCESS trylock NCS_TRYLOCK_HELD by 1 unlock NCS_SUCCESS\n"
	     "pools NCS_NOT_SUPPORTED database NCS_NOT_SUPPORTED\n"
	     "depth 10 dispatch NCS_SUCCESS fd NCS_SUCCESS dispatch NCS_SUCCESS depth 11\n"
	     "deregister NCS_SUCCESS itself NCS_SUCCESS again NCS_BAD_HANDLE\n"
	     "dispatch NCS_SUCCESS\n"
	     "depth 111 poll 0\n")
{
	struct pollfd ready = { .events = POLLIN };

	printf("fd %s\n", ncs_return_name(ncs_fd_get(0, &ready.fd)));
	outer = registered(call_all);
	printf("poll %d\n", poll(&ready, 1, -1));
	printf("dispatch %s\n", ncs_return_name(ncs_dispatch(0, NCS_DISPATCH_ALL)));
	printf("depth %d poll %d\n", depth, poll(&ready, 1, 0));
}

TEST(callback_on_library_thread_may_call_every_function,
     .ours = "blocked 0 1\n"
	     "handle written before the callback 1\n"
	     "query NCS_SUCCESS same 1 failed 0 master 1\n"
	     "lock NCS_SUCCESS trylock NCS_TRYLOCK_HELD by 1 unlock NCS_SUCCESS\n"
	     "pools NCS_NOT_SUPPORTED database NCS_NOT_SUPPORTED\n"
	     "depth 10 dispatch NCS_BAD_PARAMETER fd NCS_SUCCESS dispatch NCS_SUCCESS depth 11\n"
	     "deregister NCS_SUCCESS itself NCS_SUCCESS again NCS_BAD_HANDLE\n"
	     "depth 111\n")
{
	/* Written directly to the variable that the callback reads. */
	if (NCS_Register("calls", call_all, &outer) != NCS_SUCCESS) {
		exit(1);
	}
	sem_wait(&done);
	printf("depth %d\n", depth);
}

TEST_PART(register_fails)
{
	NCS_HANDLE handle = UNTOUCHED;

	printf("register %s", ncs_return_name(NCS_Register("calls", count_callback, &handle)));
	printf(" %s\n", touched(handle));
}

int main(int count, char *arguments[])
{
	sigset_t hangup;

	/* Callbacks have the signal mask of the thread that registered. */
	sigemptyset(&hangup);
	sigaddset(&hangup, SIGHUP);
	pthread_sigmask(SIG_BLOCK, &hangup, NULL);
	sem_init(&done, 0, 0);
	return run_ncs_test(count, arguments);
}
