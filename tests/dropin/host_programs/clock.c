/*
 * The system time jumps ahead by an hour between a function's clock_gettime() and its sleep. This program
 * replaces clock_gettime() for the library.
 */
#include "one_service.h"

#include <sys/syscall.h>
#include <sys/time.h>

static volatile long ahead;
static volatile int asked;

int clock_gettime(clockid_t clock, struct timespec *now)
{
	int result = (int)syscall(SYS_clock_gettime, clock, now);

	if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE) {
		asked++;
		now->tv_sec += ahead;
	}
	return result;
}

int gettimeofday(struct timeval *restrict now, void *restrict zone)
{
	struct timespec time;
	int result = clock_gettime(CLOCK_REALTIME, &time);

	(void)zone;
	now->tv_sec = time.tv_sec;
	now->tv_usec = time.tv_nsec / 1000;
	return result;
}

/* The original computes by that clock when to check that the daemon lives: in two seconds, which are an hour then. */
TEST(clock_change_does_not_delay_notice_of_daemon_death,
     .original = "getinfo 1\n" HANGS, .ours = "getinfo 1\nin flight CS_ERR_LIBRARY\n")
{
	pthread_t thread;
	void *result;

	alarm(time_limit() + 5);
	shared = opened();
	ahead = 3600;
	printf("getinfo %d\n", usable(shared));
	daemon_order("stop");
	pthread_create(&thread, NULL, ask_once, NULL);
	wait_asleep(&entered);
	daemon_order("kill");
	pthread_join(thread, &result);
	printf("in flight %s\n", cs_error_name((int)(intptr_t)result));
	fprintf(stderr, "the clock of the day was asked for %d times\n", asked);
}
