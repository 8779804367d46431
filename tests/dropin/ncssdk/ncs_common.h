/* Shared by the programs that call libncssdk. */
#ifndef QUORATE_TESTS_NCS_COMMON_H
#define QUORATE_TESTS_NCS_COMMON_H

#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include "asleep.h"
#include "ncs_return.h"
#include "test.h"

/* Calls a function and prints its result. Arguments of one printf() call would be evaluated in any order. */
#define PRINT_RESULT(call) printf(" %s", ncs_return_name(call))

#define UNUSED __attribute__((unused))

UNUSED static const char key[] = "key";
UNUSED static NCS_HANDLE first, second;
static sem_t begun;
static atomic_int tid;
/* The result of the started thread's call. */
UNUSED static NCS_RETURN answer;

UNUSED static void ignore(NCS_HANDLE Handle, UINT32 GroupEpoch, UINT32 Members, UINT32 FailedMask,
			  UINT32 MasterMask)
{
	(void)Handle, (void)GroupEpoch, (void)Members, (void)FailedMask, (void)MasterMask;
}

UNUSED static NCS_HANDLE registered(NCS_EPOCH_CHANGE_CALLBACK *callback)
{
	NCS_HANDLE handle = 0;
	NCS_RETURN result = NCS_Register("threads", callback, &handle);

	if (result != NCS_SUCCESS) {
		printf("not registered: %s\n", ncs_return_name(result));
		exit(1);
	}
	return handle;
}

UNUSED static pthread_t started(void *(*code)(void *), void *argument)
{
	pthread_t thread;

	atomic_store(&tid, 0);
	if (pthread_create(&thread, NULL, code, argument) != 0) {
		exit(1);
	}
	return thread;
}

/* Waits until the started thread sleeps in the library. */
UNUSED static void wait_until_it_sleeps(void)
{
	wait_asleep((const volatile int *)&tid);
}

UNUSED static void announce_myself(void)
{
	atomic_store(&tid, (int)syscall(SYS_gettid));
}

UNUSED static int run_ncs_test(int count, char *arguments[])
{
	setvbuf(stdout, NULL, _IOLBF, 0);
	sem_init(&begun, 0, 0);
	return run_test(count, arguments);
}

#endif
