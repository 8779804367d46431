/* Waits after it has given up its environment, its user or its root directory; see waits.h. Requires root. */
#include <signal.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "waits.h"

#define NOBODY 65534

static void on_alarm(int signal) { (void)signal; }

static void alarm_after(int seconds)
{
	signal(SIGALRM, on_alarm);
	alarm(seconds);
	pause();
}

static void wait_in_three_ways(void)
{
	int fd = timerfd_create(CLOCK_MONOTONIC, 0), status;
	uint64_t count;

	CHECK(timerfd_settime(fd, 0, &(struct itimerspec) { .it_value = { 1, 0 } }, NULL) == 0);
	CHECK(read(fd, &count, sizeof count) == sizeof count && sleep(1) == 0);
	if (fork() == 0) {
		alarm_after(1);
		_exit(0);
	}
	CHECK(wait(&status) > 0 && status == 0);
}

#define AFTER(name, change) static void wait_##name(void) { CHECK(change); wait_in_three_ways(); }

AFTER(clearenv, clearenv() == 0)
AFTER(setuid, setgid(NOBODY) == 0 && setuid(NOBODY) == 0)
AFTER(seteuid, seteuid(NOBODY) == 0)
AFTER(setresuid_by_number, syscall(SYS_setresuid, NOBODY, NOBODY, NOBODY) == 0)
AFTER(chroot, chroot("/usr/share") == 0)
AFTER(all, clearenv() == 0 && chroot("/usr/share") == 0 && chdir("/") == 0 && setuid(NOBODY) == 0)

extern int __close(int fd);

/* Nothing leads to the simulation any more. */
static void cut_off(void)
{
	CHECK(setuid(NOBODY) == 0);
	/* close() spares the preload library's descriptors, but the C library's own calls do not. */
	for (int fd = 3; fd < 1024; fd++)
		__close(fd);
}

static void wait_real_sleep(void) { cut_off(), sleep(SECONDS); }
static void wait_real_alarm(void) { cut_off(), alarm_after(SECONDS); }

static const struct wait waits[] = {
	WAIT(clearenv), WAIT(setuid), WAIT(seteuid), WAIT(setresuid_by_number), WAIT(chroot), WAIT(all), WAIT(real_sleep),
	WAIT(real_alarm), { 0 },
};

int main(int argc, char **argv)
{
	return run_wait(argc == 2 ? argv[1] : "", waits);
}
