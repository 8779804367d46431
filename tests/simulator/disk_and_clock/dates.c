/* Timers whose date steps forward by an hour after a second. Prints what Linux does then. */
#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/timerfd.h>
#include <unistd.h>

static int timer(int flags, int seconds, int interval)
{
	int fd = timerfd_create(CLOCK_REALTIME, TFD_NONBLOCK);
	struct itimerspec setting = { .it_interval.tv_sec = interval };

	if (flags & TFD_TIMER_ABSTIME)
		clock_gettime(CLOCK_REALTIME, &setting.it_value);
	setting.it_value.tv_sec += seconds;
	timerfd_settime(fd, flags, &setting, NULL);
	return fd;
}

static void show(const char *name, int fd)
{
	struct itimerspec rest;
	uint64_t count;

	if (read(fd, &count, sizeof count) < 0)
		printf("%s %s", name, strerrorname_np(errno));
	else
		printf("%s %d", name, (int)count);
	timerfd_gettime(fd, &rest);
	printf(" %ld\n", (rest.it_value.tv_sec * 10 + rest.it_value.tv_nsec / 100000000 + 5) / 10);
}

int main(void)
{
	int relative = timer(0, 10, 10), periodic = timer(TFD_TIMER_ABSTIME, 10, 10);
	int cancelled = timer(TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET, 4000, 0);

	sleep(2);
	show("relative", relative);
	show("periodic", periodic);
	show("cancelled", cancelled);
	show("cancelled", cancelled);
	return 0;
}
