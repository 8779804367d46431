/* Reads rare clocks, waits by rare functions, and waits past the preload library; see waits.h. */
#include <aio.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <linux/io_uring.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/sysinfo.h>
#include <sys/time.h>
#include <sys/timeb.h>
#include <sys/timex.h>
#include <termios.h>
#include <unistd.h>

#include "waits.h"

#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

/* Their numbers are the same on all CPUs. */
#define IO_URING_SETUP 425
#define IO_URING_ENTER 426
#define FUTEX_WAITV 449

/* After a sleep, the seconds of a clock are those of `same`, give or take the rounding. */
#define CLOCK(name, same, declaration, call, seconds) \
	static void wait_##name(void) \
	{ \
		declaration; \
		time_t before = (sleep(SECONDS), in(same, 0).tv_sec); \
		CHECK(call); \
		CHECK(before <= (seconds) && (seconds) <= in(same, 0).tv_sec + 1); \
	}

CLOCK(ftime, CLOCK_REALTIME, struct timeb now, ftime(&now) == 0, now.time)
CLOCK(adjtimex, CLOCK_REALTIME, struct timex now = { 0 }, adjtimex(&now) >= 0, now.time.tv_sec)
CLOCK(clock_adjtime, CLOCK_REALTIME, struct timex now = { 0 }, clock_adjtime(CLOCK_REALTIME, &now) >= 0, now.time.tv_sec)
CLOCK(ntp_gettime, CLOCK_REALTIME, struct ntptimeval now, ntp_gettime(&now) >= 0, now.time.tv_sec)
CLOCK(gettimeofday_by_number, CLOCK_REALTIME, struct timeval now, syscall(SYS_gettimeofday, &now, NULL) == 0, now.tv_sec)
CLOCK(sysinfo, CLOCK_BOOTTIME, struct sysinfo info, sysinfo(&info) == 0, info.uptime)
CLOCK(uptime_stream, CLOCK_BOOTTIME, long up, fscanf(fopen("/proc/uptime", "r"), "%ld.%*d %*f", &up) == 1, up)
CLOCK(uptime_file, CLOCK_BOOTTIME, char up[64] = "", read(open("/proc/uptime", O_RDONLY), up, 63) > 0, atol(up))

static void wait_aio_suspend(void)
{
	static char byte;
	static struct aiocb request = { .aio_buf = &byte, .aio_nbytes = 1 };
	const struct aiocb *list[] = { &request };
	int ends[2];

	CHECK(pipe(ends) == 0);
	request.aio_fildes = ends[0];
	CHECK(aio_read(&request) == 0 && aio_suspend(list, 1, &length) == -1 && errno == EAGAIN);
}

static void wait_futex_waitv(void)
{
	uint32_t word = 0;
	struct { uint64_t value, address; uint32_t flags, reserved; } waiter = { 0, (uintptr_t)&word, 2, 0 };
	struct timespec end = in(CLOCK_REALTIME, SECONDS);

	/* Before Linux 5.16 there is no such call. */
	CHECK(syscall(FUTEX_WAITV, &waiter, 1, 0, &end, CLOCK_REALTIME) == -1);
	CHECK(errno == ETIMEDOUT || (errno == ENOSYS && sleep(SECONDS) == 0));
}

static void wait_pselect_by_number(void)
{
	struct timespec time = length;

	CHECK(syscall(SYS_pselect6, 0, NULL, NULL, NULL, &time, NULL) == 0);
}

static void wait_epoll_by_number(void)
{
	struct epoll_event event;

	CHECK(syscall(SYS_epoll_pwait, epoll_create1(0), &event, 1, SECONDS * 1000, NULL, 8) == 0);
}

static void wait_sigtimedwait_by_number(void)
{
	uint64_t none = 0;

	CHECK(syscall(SYS_rt_sigtimedwait, &none, NULL, &length, sizeof none) == -1 && errno == EAGAIN);
}

static void await_alarm(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGALRM);
	sigprocmask(SIG_BLOCK, &set, NULL);
	CHECK(sigwaitinfo(&set, NULL) == SIGALRM);
}

static void wait_setitimer_by_number(void)
{
	CHECK(syscall(SYS_setitimer, ITIMER_REAL, &(struct itimerval) { .it_value = { SECONDS, 0 } }, NULL) == 0);
	await_alarm();
}

/* In real time */

/* The C library's own function, which stands for an instruction in the program. */
#define RAW ((long (*)(long, ...))dlsym(dlopen("libc.so.6", RTLD_NOW), "syscall"))

static void wait_real_timerfd(void)
{
	struct pollfd timer = { RAW(SYS_timerfd_create, CLOCK_MONOTONIC, 0), POLLIN, 0 };

	/* The simulation has examined this process often. */
	for (int i = 0; i < 40; i++)
		usleep(1);
	CHECK(RAW(SYS_timerfd_settime, timer.fd, 0, &(struct itimerspec) { .it_value = length }, NULL) == 0);
	CHECK(poll(&timer, 1, 50000) == 1);
}

static void wait_real_timer(void)
{
	int timer;

	CHECK(RAW(SYS_timer_create, CLOCK_MONOTONIC, NULL, &timer) == 0);
	CHECK(RAW(SYS_timer_settime, timer, 0, &(struct itimerspec) { .it_value = length }, NULL) == 0);
	await_alarm();
}

static void wait_real_terminal(void)
{
	int master = posix_openpt(O_RDWR | O_NOCTTY), terminal;
	struct termios settings;
	char byte;

	CHECK(unlockpt(master) == 0);
	terminal = open(ptsname(master), O_RDWR | O_NOCTTY);
	CHECK(tcgetattr(terminal, &settings) == 0);
	cfmakeraw(&settings);
	settings.c_cc[VMIN] = 0;
	settings.c_cc[VTIME] = 10 * SECONDS;
	CHECK(tcsetattr(terminal, TCSANOW, &settings) == 0 && read(terminal, &byte, 1) == 0);
}

/* Exits with 77 if the kernel refuses io_uring. */
static int new_ring(struct io_uring_params *parameters)
{
	int ring = syscall(IO_URING_SETUP, 1, parameters);

	if (ring < 0)
		exit(77);
	return ring;
}

static void wait_real_io_uring(void)
{
	enum { EXTENDED_ARGUMENT = 8 };
	uint64_t argument[] = { 0, 0, (uintptr_t)&length };
	int ring = new_ring(&(struct io_uring_params) { 0 });

	CHECK(syscall(IO_URING_ENTER, ring, 0, 1, IORING_ENTER_GETEVENTS | EXTENDED_ARGUMENT, argument, sizeof argument) == -1);
	CHECK(errno == ETIME);
}

static void wait_real_io_uring_polled(void)
{
	struct io_uring_params parameters = { 0 };
	struct pollfd ring = { new_ring(&parameters), POLLIN, 0 };
	char *queue = mmap(NULL, parameters.sq_off.array + 4, PROT_WRITE, MAP_SHARED, ring.fd, IORING_OFF_SQ_RING);
	struct io_uring_sqe *request = mmap(NULL, sizeof *request, PROT_WRITE, MAP_SHARED, ring.fd, IORING_OFF_SQES);

	*request = (struct io_uring_sqe) { .opcode = IORING_OP_TIMEOUT, .addr = (uintptr_t)&length, .len = 1 };
	*(uint32_t *)(queue + parameters.sq_off.tail) = 1;
	CHECK(syscall(IO_URING_ENTER, ring.fd, 1, 0, 0, NULL, 0) == 1 && poll(&ring, 1, -1) == 1);
}

static const struct wait waits[] = {
	WAIT(ftime), WAIT(adjtimex), WAIT(clock_adjtime), WAIT(ntp_gettime), WAIT(gettimeofday_by_number), WAIT(sysinfo),
	WAIT(uptime_stream), WAIT(uptime_file), WAIT(aio_suspend), WAIT(futex_waitv), WAIT(pselect_by_number),
	WAIT(epoll_by_number), WAIT(sigtimedwait_by_number), WAIT(setitimer_by_number), WAIT(real_timerfd), WAIT(real_timer),
	WAIT(real_terminal), WAIT(real_io_uring), WAIT(real_io_uring_polled), { 0 },
};

int main(int argc, char **argv)
{
	return run_wait(argc == 2 ? argv[1] : "", waits);
}
