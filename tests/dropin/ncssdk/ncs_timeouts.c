/*
 * Calls that time out because the group does not answer. Prints a line for each step; some lines are commands for the
 * harness.
 * Usage: ncs_timeouts CASE
 */
#include "ncs_common.h"

#include <sys/socket.h>

/* Repeats a call that timed out, as any can on a busy machine. */
#define REPEATED(call)                         \
	({                                     \
		NCS_RETURN code_;              \
		do {                           \
			code_ = (call);        \
		} while (code_ == NCS_FAILURE); \
		code_;                         \
	})

static NCS_RETURN try(NCS_HANDLE handle, const char *name)
{
	UINT32 holder;

	return NCS_TryLock(handle, name, (UINT32)strlen(name), &holder);
}

static NCS_RETURN lock(NCS_HANDLE handle, const char *name)
{
	return NCS_Lock(handle, name, (UINT32)strlen(name));
}

static NCS_RETURN unlock(NCS_HANDLE handle, const char *name)
{
	return NCS_UnLock(handle, name, (UINT32)strlen(name));
}

static NCS_HANDLE accepted(void)
{
	NCS_HANDLE handle = 0;

	if (REPEATED(NCS_Register("limits", ignore, &handle)) != NCS_SUCCESS) {
		printf("not accepted\n");
		exit(1);
	}
	return handle;
}

TEST_PART(requests)
{
	UINT32 epoch;

	first = accepted();
	second = accepted();
	printf("lock");
	PRINT_RESULT(REPEATED(lock(first, "held")));
	printf("\n");
	daemon_order("stop");
	printf("lock %s", ncs_return_name(lock(first, "one")));
	printf(" trylock %s", ncs_return_name(try(first, "other")));
	printf(" unlock %s", ncs_return_name(unlock(first, "held")));
	printf(" query %s", ncs_return_name(NCS_Query_Epoch(first, &epoch, &epoch)));
	printf(" deregister %s\n", ncs_return_name(NCS_Deregister(second)));
	daemon_order("continue");
	second = accepted();
	printf("free");
	PRINT_RESULT(REPEATED(try(second, "one")));
	PRINT_RESULT(REPEATED(try(second, "other")));
	PRINT_RESULT(REPEATED(try(second, "held")));
	printf("\nderegister");
	PRINT_RESULT(NCS_Deregister(first));
	PRINT_RESULT(NCS_Deregister(second));
	printf("\n");
}

TEST_PART(registration)
{
	NCS_HANDLE handle = 4711;

	daemon_order("stop");
	printf("register");
	PRINT_RESULT(NCS_Register("limits", ignore, &handle));
	PRINT_RESULT(NCS_Register("limits", ignore, &handle));
	printf(" %s\n", handle == 4711 ? "untouched" : "written");
	daemon_order("continue");
	first = accepted();
	printf("lock");
	PRINT_RESULT(REPEATED(lock(first, "key")));
	printf(" deregister");
	PRINT_RESULT(NCS_Deregister(first));
	printf("\n");
}

static void *lock_key(void *unused)
{
	announce_myself();
	answer = lock(second, key);
	return unused;
}

/* Waits longer than the timeout, which does not apply to waiting for a holder. */
TEST_PART(holder)
{
	pthread_t thread;

	first = accepted();
	second = accepted();
	printf("first");
	PRINT_RESULT(REPEATED(lock(first, key)));
	thread = started(lock_key, NULL);
	wait_until_it_sleeps();
	sleep(3);
	printf("\nunlock");
	PRINT_RESULT(REPEATED(unlock(first, key)));
	pthread_join(thread, NULL);
	printf(" second %s\n", ncs_return_name(answer));
}

#define MANY 400

static atomic_int failed;

static void *lock_own(void *name)
{
	failed += lock(first, name) == NCS_FAILURE;
	return NULL;
}

/* More requests than fit into corosync's socket and ring. */
TEST_PART(many_requests)
{
	static char names[MANY][8];
	pthread_t threads[MANY];
	UINT32 epoch;
	int free = 0;

	first = accepted();
	second = accepted();
	daemon_order("stop");
	for (int n = 0; n < MANY; n++) {
		snprintf(names[n], sizeof(names[n]), "%d", n);
		threads[n] = started(lock_own, names[n]);
	}
	for (int n = 0; n < MANY; n++) {
		pthread_join(threads[n], NULL);
	}
	printf("failed %d query %s\n", failed, ncs_return_name(NCS_Query_Epoch(first, &epoch, &epoch)));
	daemon_order("continue");
	for (int n = 0; n < MANY; n++) {
		free += REPEATED(try(second, names[n])) == NCS_SUCCESS;
	}
	printf("free %d\n", free);
}

static void *lock_and_unlock(void *name)
{
	announce_myself();
	failed += lock(first, name) != NCS_SUCCESS || unlock(first, name) != NCS_SUCCESS;
	return NULL;
}

/* More requests than fit into the smallest buffer of a socket. */
#define SOME 30

/* Requests for which corosync has no room delay no call that does not need it. */
TEST_PART(full_socket)
{
	static char names[SOME][8];
	const int smallest = 1;
	pthread_t threads[SOME];
	UINT32 epoch;

	first = accepted();
	for (int fd = 0; fd < 64; fd++) {
		setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &smallest, sizeof(smallest));
	}
	daemon_order("stop");
	for (int n = 0; n < SOME; n++) {
		snprintf(names[n], sizeof(names[n]), "%d", n);
		threads[n] = started(lock_and_unlock, names[n]);
		wait_until_it_sleeps();
	}
	printf("query %s\n", ncs_return_name(NCS_Query_Epoch(first, &epoch, &epoch)));
	daemon_order("continue");
	for (int n = 0; n < SOME; n++) {
		pthread_join(threads[n], NULL);
	}
	printf("failed %d\n", failed);
}

int main(int count, char *arguments[])
{
	return run_ncs_test(count, arguments);
}
