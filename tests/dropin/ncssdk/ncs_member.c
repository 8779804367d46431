/*
 * A program as Novell's guide describes one: it registers an epoch callback, and when its node has
 * left the cluster it deregisters and polls until it is accepted again. Prints every callback.
 * Runs until it is killed, or standard input says "end". After "trylock" it tries to take a lock.
 * Usage: ncs_member MODE
 *   thread  registers again in the main thread
 *   poll    the same, and runs its callbacks by ncs_dispatch()
 *   inside  registers again in the callback with Members == 0
 *   slow    as thread, but that callback returns only when standard input says "continue"
 */
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include "ncs_return.h"

static NCS_HANDLE current;
static int left_the_cluster[2];
static const char *mode;
static sem_t may_return;

static void register_again(void);

/* The documented prototype, written as a program would. */
static void epoch_changed(NCS_HANDLE Handle, UINT32 GroupEpoch, UINT32 Members, UINT32 FailedMask,
			  UINT32 MasterMask)
{
	if (Handle != current) {
		printf("callback of another handle\n");
		return;
	}
	printf("epoch=%u members=%#x failed=%#x master=%#x\n", GroupEpoch, Members, FailedMask,
	       MasterMask);
	if (Members != 0) {
		return;
	}
	if (strcmp(mode, "inside") == 0) {
		register_again();
		return;
	}
	if (strcmp(mode, "slow") == 0) {
		sem_wait(&may_return);
	}
	if (write(left_the_cluster[1], "", 1) != 1) {
		abort();
	}
}

static void register_until_accepted(void)
{
	const struct timespec pause = { .tv_nsec = 20 * 1000 * 1000 };
	NCS_RETURN result;
	NCS_RETURN last = NCS_SUCCESS;

	while ((result = NCS_Register("member", epoch_changed, &current)) != NCS_SUCCESS) {
		if (result != last) {
			printf("refused %s\n", ncs_return_name(result));
		}
		last = result;
		nanosleep(&pause, NULL);
	}
}

static void print_query(void)
{
	UINT32 epoch = 0;
	UINT32 members = 0;
	NCS_RETURN result = NCS_Query_Epoch(current, &epoch, &members);

	printf("query %s epoch=%u members=%#x\n", ncs_return_name(result), epoch, members);
}

static void print_trylock(void)
{
	UINT32 holder = 0;
	NCS_RETURN result = NCS_TryLock(current, "key", 3, &holder);

	printf("trylock %s holder=%#x\n", ncs_return_name(result), holder);
}

static void register_again(void)
{
	print_query();
	printf("deregistered %s\n", ncs_return_name(NCS_Deregister(current)));
	register_until_accepted();
	printf("registered again\n");
}

int main(int count, char *arguments[])
{
	struct pollfd set[3] = { { .fd = 0, .events = POLLIN }, { .events = POLLIN },
				 { .fd = -1, .events = POLLIN } };
	char line[16];

	setvbuf(stdout, NULL, _IOLBF, 0);
	if (count != 2 || pipe(left_the_cluster) != 0 || sem_init(&may_return, 0, 0) != 0) {
		return 2;
	}
	mode = arguments[1];
	set[1].fd = left_the_cluster[0];
	if (strcmp(mode, "poll") == 0 && ncs_fd_get(0, &set[2].fd) != NCS_SUCCESS) {
		return 2;
	}
	register_until_accepted();
	printf("registered\n");
	while (poll(set, 3, -1) > 0) {
		if (set[2].revents != 0 && ncs_dispatch(0, NCS_DISPATCH_ALL) != NCS_SUCCESS) {
			return 2;
		}
		if (set[1].revents != 0) {
			if (read(set[1].fd, line, 1) != 1) {
				return 2;
			}
			register_again();
		}
		if (set[0].revents != 0) {
			if (fgets(line, sizeof(line), stdin) == NULL || strcmp(line, "end\n") == 0) {
				break;
			}
			if (strcmp(line, "continue\n") == 0) {
				sem_post(&may_return);
				continue;
			}
			if (strcmp(line, "trylock\n") == 0) {
				print_trylock();
				continue;
			}
			print_query();
		}
	}
	printf("deregistered %s\n", ncs_return_name(NCS_Deregister(current)));
	return 0;
}
