/* What timers report while 3 s pass; see waits.h. Counts and times are compared with the clock before and after the call
 * that returns them, which is exact in virtual time and also holds on a busy machine. */
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdint.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "waits.h"

#define MS 1000000LL
#define PERIOD (400 * MS)

/* The clock before and after the timer was set, and before its state was fetched. */
static long long before_set, after_set, before_get;

#define SET(call) (before_set = now_ns(), CHECK((call) == 0), after_set = now_ns())

static void sleep_then_get(void)
{
	CHECK(sleep(SECONDS) == 0);
	before_get = now_ns();
}

static int is_count(long long count, long long period)
{
	return (before_get - after_set) / period <= count && count <= (now_ns() - before_set) / period;
}

static int is_rest(struct timespec rest, long long value)
{
	return before_get - after_set <= value - ns_of(rest) && value - ns_of(rest) <= now_ns() - before_set + 1000;
}

static struct itimerspec *setting(long long value, long long interval)
{
	static struct itimerspec timer;

	timer.it_value = (struct timespec) { value / 1000000000, value % 1000000000 };
	timer.it_interval = (struct timespec) { interval / 1000000000, interval % 1000000000 };
	return &timer;
}

static sigset_t *block(int signal)
{
	static sigset_t set;

	sigaddset(&set, signal);
	pthread_sigmask(SIG_BLOCK, &set, NULL);
	return &set;
}

static timer_t new_timer(int signal, int value)
{
	struct sigevent event = { .sigev_notify = signal ? SIGEV_SIGNAL : SIGEV_NONE, .sigev_signo = signal };
	timer_t timer;

	event.sigev_value.sival_int = value;
	CHECK(timer_create(CLOCK_MONOTONIC, &event, &timer) == 0);
	return timer;
}

/* POSIX timers */

static siginfo_t handled;

static void on_signal(int signal, siginfo_t *info, void *context)
{
	(void)signal, (void)context;
	handled = *info;
}

static const struct sigaction with_info = { .sa_sigaction = on_signal, .sa_flags = SA_SIGINFO };

static void wait_default_event(void)
{
	timer_t timer;

	sigaction(SIGALRM, &with_info, NULL);
	CHECK(timer_create(CLOCK_MONOTONIC, NULL, &timer) == 0);
	SET(timer_settime(timer, 0, setting(ns_of(length), 0), NULL));
	pause();
	CHECK(handled.si_code == SI_TIMER && handled.si_overrun == 0);
	CHECK(handled.si_value.sival_int == handled.si_timerid);
}

static timer_t overrun_timer(long long period)
{
	timer_t timer = new_timer(SIGRTMIN, 5);

	block(SIGRTMIN);
	SET(timer_settime(timer, 0, setting(period, period), NULL));
	sleep_then_get();
	return timer;
}

static void overrun_by_sigwaitinfo(long long period)
{
	timer_t timer = overrun_timer(period);
	siginfo_t info;

	CHECK(sigwaitinfo(block(SIGRTMIN), &info) == SIGRTMIN && is_count(info.si_overrun + 1, period));
	CHECK(info.si_code == SI_TIMER && info.si_value.sival_int == 5 && timer_getoverrun(timer) == info.si_overrun);
}

static void wait_overrun_sigwaitinfo(void) { overrun_by_sigwaitinfo(PERIOD); }

/* As in the manual page of timer_create. */
static void wait_overrun_of_100_ns(void) { overrun_by_sigwaitinfo(100); }

static void wait_overrun_sigwait(void)
{
	timer_t timer = overrun_timer(PERIOD);
	int signal;

	CHECK(timer_getoverrun(timer) == 0);
	CHECK(sigwait(block(SIGRTMIN), &signal) == 0 && is_count(timer_getoverrun(timer) + 1, PERIOD));
}

static void wait_overrun_signalfd(void)
{
	int fd = signalfd(-1, block(SIGRTMIN), 0);
	struct signalfd_siginfo info;

	overrun_timer(PERIOD);
	CHECK(read(fd, &info, sizeof info) == sizeof info && is_count(info.ssi_overrun + 1, PERIOD));
	CHECK(info.ssi_code == SI_TIMER && info.ssi_int == 5);
}

static void wait_overrun_handler(void)
{
	struct sigaction old;
	sigset_t none;

	sigaction(SIGRTMIN, &with_info, NULL);
	overrun_timer(PERIOD);
	sigemptyset(&none);
	sigsuspend(&none);
	CHECK(is_count(handled.si_overrun + 1, PERIOD));
	CHECK(sigaction(SIGRTMIN, NULL, &old) == 0 && old.sa_sigaction == on_signal);
}

/* After an overrun, the timer keeps its phase. */
static void wait_continues_after_overrun(void)
{
	timer_t timer = new_timer(SIGUSR1, 0);
	long long start = now_ns();

	block(SIGUSR1);
	SET(timer_settime(timer, 0, setting(500 * MS, 500 * MS), NULL));
	usleep(1700000);
	while (now_ns() - start < ns_of(length))
		CHECK(sigwaitinfo(block(SIGUSR1), NULL) == SIGUSR1);
}

/* Each timer queues its own signal, in the order of the expirations, which is not that of the timers' ids. */
static void share(int signal, int count)
{
	sigset_t *set = block(signal);
	timer_t timers[count];
	siginfo_t info;

	for (int i = count - 1; i >= 0; i--)
		timers[i] = new_timer(signal, i);
	for (int i = 0; i < count; i++)
		CHECK(timer_settime(timers[i], 0, setting((i + 1) * 10 * MS, 0), NULL) == 0);
	sleep(SECONDS);
	for (int i = 0; i < count; i++)
		CHECK(sigwaitinfo(set, &info) == signal && info.si_value.sival_int == i);
	CHECK(sigtimedwait(set, &info, &(struct timespec) { 0, 0 }) == -1);
}

static void wait_many_timers(void) { share(SIGRTMIN, 100); }
static void wait_shared_standard_signal(void) { share(SIGUSR1, 100); }

static void *own_timer(void *argument)
{
	struct sigevent event = { .sigev_notify = SIGEV_THREAD_ID, .sigev_signo = SIGUSR1 };
	timer_t timer;

	event._sigev_un._tid = syscall(SYS_gettid);
	block(SIGUSR1);
	CHECK(timer_create(CLOCK_MONOTONIC, &event, &timer) == 0);
	SET(timer_settime(timer, 0, setting(ns_of(length), 0), NULL));
	/* If it were not blocked, it would end the process. */
	CHECK(sigwaitinfo(block(SIGUSR1), NULL) == SIGUSR1);
	return argument;
}

static void wait_thread_id(void)
{
	pthread_t thread;

	pthread_create(&thread, NULL, own_timer, NULL);
	pthread_join(thread, NULL);
}

static void post(union sigval value) { sem_post(value.sival_ptr); }

/* The parent's timer is not the child's. */
static void wait_thread_after_fork(void)
{
	struct sigevent event = { .sigev_notify = SIGEV_THREAD, .sigev_notify_function = post };
	timer_t timer;
	sem_t expired;
	int status;

	sem_init(&expired, 0, 0);
	event.sigev_value.sival_ptr = &expired;
	CHECK(timer_create(CLOCK_MONOTONIC, &event, &timer) == 0);
	if (fork() == 0) {
		CHECK(timer_create(CLOCK_MONOTONIC, &event, &timer) == 0);
		SET(timer_settime(timer, 0, setting(ns_of(length), 0), NULL));
		_exit(sem_wait(&expired) || timer_delete(timer));
	}
	CHECK(wait(&status) > 0 && status == 0 && sem_trywait(&expired) == -1);
}

static void wait_without_notification(void)
{
	timer_t timer = new_timer(0, 0);
	struct itimerspec rest;

	SET(timer_settime(timer, 0, setting(100000 * MS, PERIOD), NULL));
	sleep_then_get();
	CHECK(timer_gettime(timer, &rest) == 0 && is_rest(rest.it_value, 100000 * MS) && ns_of(rest.it_interval) == PERIOD);
}

static void wait_deleted(void)
{
	timer_t timer = new_timer(SIGUSR1, 0);

	SET(timer_settime(timer, 0, setting(2000 * MS, 0), NULL));
	CHECK(timer_delete(timer) == 0);
	sleep(SECONDS);
}

static void wait_cpu_timer(void)
{
	struct itimerspec rest;
	timer_t timer;

	CHECK(timer_create(CLOCK_PROCESS_CPUTIME_ID, NULL, &timer) == 0);
	SET(timer_settime(timer, TIMER_ABSTIME, setting(2000 * MS, 0), NULL));
	sleep(SECONDS);
	CHECK(timer_gettime(timer, &rest) == 0 && rest.it_value.tv_sec == 1);
}

static void wait_timer_by_number(void)
{
	int timer;

	block(SIGALRM);
	CHECK(syscall(SYS_timer_create, CLOCK_MONOTONIC, NULL, &timer) == 0);
	SET(syscall(SYS_timer_settime, timer, 0, setting(PERIOD, PERIOD), NULL));
	sleep_then_get();
	CHECK(sigwaitinfo(block(SIGALRM), NULL) == SIGALRM && is_count(syscall(SYS_timer_getoverrun, timer) + 1, PERIOD));
	CHECK(syscall(SYS_timer_delete, timer) == 0);
}

/* exec */

static void in_child(void (*prepare)(void), const char *way)
{
	int status;

	if (fork() == 0) {
		prepare();
		execl("/proc/self/exe", "timers", "--after-exec", way, NULL);
		_exit(1);
	}
	CHECK(wait(&status) > 0 && status == 0);
}

static void set_timer(void) { SET(timer_settime(new_timer(SIGUSR1, 0), 0, setting(2000 * MS, 0), NULL)); }
static void wait_exec_deletes_timer(void) { in_child(set_timer, "sleep"); }

static void wait_failed_exec_keeps_timer(void)
{
	block(SIGUSR1);
	SET(timer_settime(new_timer(SIGUSR1, 0), 0, setting(ns_of(length), 0), NULL));
	CHECK(execl("/nonexistent", "nothing", NULL) == -1 && errno == ENOENT);
	CHECK(sigwaitinfo(block(SIGUSR1), NULL) == SIGUSR1);
}

static void set_itimer(void)
{
	block(SIGALRM);
	SET(setitimer(ITIMER_REAL, &(struct itimerval) { { 100, 0 }, { SECONDS, 0 } }, NULL));
}

static void wait_exec_keeps_itimer(void) { in_child(set_itimer, "itimer"); }

static void set_timerfd(void)
{
	CHECK(dup2(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC), 0) == 0);
	SET(timerfd_settime(0, 0, setting(ns_of(length), 100000 * MS), NULL));
}

static void wait_exec_keeps_timerfd(void) { in_child(set_timerfd, "timerfd"); }

static int after_exec(const char *way)
{
	struct itimerspec rest;
	struct itimerval timer;
	uint64_t count;

	if (strcmp(way, "itimer") == 0) {
		CHECK(getitimer(ITIMER_REAL, &timer) == 0 && timerisset(&timer.it_value) && timer.it_interval.tv_sec == 100);
		CHECK(sigwaitinfo(block(SIGALRM), NULL) == SIGALRM && alarm(0) > 90 && alarm(0) == 0);
	} else if (strcmp(way, "timerfd") == 0) {
		CHECK(timerfd_gettime(0, &rest) == 0 && rest.it_interval.tv_sec == 100);
		CHECK(read(0, &count, sizeof count) == sizeof count && count == 1);
	} else {
		sleep(SECONDS);
	}
	return 0;
}

/* timerfd */

static int periodic(long long period)
{
	int fd = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK);

	SET(timerfd_settime(fd, 0, setting(period, period), NULL));
	sleep_then_get();
	return fd;
}

static void count_by_read(long long period)
{
	uint64_t count[2];

	CHECK(read(dup(periodic(period)), count, sizeof count) == sizeof *count && is_count(*count, period));
}

static void wait_timerfd_count(void) { count_by_read(PERIOD); }
static void wait_timerfd_count_of_1_us(void) { count_by_read(1000); }

/* The last expiration is due when the sleep ends. */
static void wait_timerfd_count_at_tie(void) { count_by_read(ns_of(length)); }

static void wait_timerfd_readv(void)
{
	uint64_t count;

	CHECK(readv(periodic(PERIOD), &(struct iovec) { &count, sizeof count }, 1) == sizeof count && is_count(count, PERIOD));
}

static void wait_timerfd_rest(void)
{
	int fd = timerfd_create(CLOCK_REALTIME, 0);
	struct itimerspec rest;

	SET(timerfd_settime(fd, 0, setting(100000 * MS, PERIOD), NULL));
	sleep_then_get();
	CHECK(timerfd_gettime(fd, &rest) == 0 && is_rest(rest.it_value, 100000 * MS) && ns_of(rest.it_interval) == PERIOD);
	CHECK(timerfd_settime(fd, 0, setting(0, 0), &rest) == 0 && is_rest(rest.it_value, 100000 * MS));
	CHECK(timerfd_gettime(fd, &rest) == 0 && ns_of(rest.it_value) == 0);
	CHECK(timerfd_settime(fd, ~0, setting(0, 0), NULL) == -1 && errno == EINVAL);
}

static void wait_timerfd_set_again(void)
{
	struct pollfd ready = { .fd = periodic(PERIOD), .events = POLLIN };
	uint64_t count;

	CHECK(timerfd_settime(ready.fd, 0, setting(100000 * MS, 0), NULL) == 0);
	CHECK(read(ready.fd, &count, sizeof count) == -1 && errno == EAGAIN);
	for (int i = 0; i < 2; i++)
		CHECK(timerfd_settime(ready.fd, TFD_TIMER_ABSTIME, setting(1, 0), NULL) == 0);
	CHECK(poll(&ready, 1, -1) == 1 && read(ready.fd, &count, sizeof count) == sizeof count && count == 1);
	CHECK(poll(&ready, 1, 0) == 0);
}

/* Its creator exits. */
static void wait_timerfd_in_grandchild(void)
{
	uint64_t count;
	int ends[2], fd;

	CHECK(pipe(ends) == 0);
	if (fork() == 0) {
		fd = syscall(SYS_timerfd_create, CLOCK_MONOTONIC, 0);
		SET(syscall(SYS_timerfd_settime, fd, 0, setting(ns_of(length), 0), NULL));
		_exit(fork() == 0 && write(ends[1], &count, read(fd, &count, sizeof count)));
	}
	close(ends[1]);
	CHECK(read(ends[0], &count, sizeof count) == sizeof count && count == 1);
}

static const struct wait waits[] = {
	WAIT(default_event), WAIT(overrun_sigwaitinfo), WAIT(overrun_of_100_ns), WAIT(overrun_sigwait),
	WAIT(overrun_signalfd), WAIT(overrun_handler), WAIT(continues_after_overrun), WAIT(many_timers),
	WAIT(shared_standard_signal), WAIT(thread_id), WAIT(thread_after_fork), WAIT(without_notification), WAIT(deleted),
	WAIT(cpu_timer), WAIT(timer_by_number), WAIT(exec_deletes_timer), WAIT(failed_exec_keeps_timer),
	WAIT(exec_keeps_itimer), WAIT(exec_keeps_timerfd), WAIT(timerfd_count), WAIT(timerfd_count_of_1_us),
	WAIT(timerfd_count_at_tie), WAIT(timerfd_readv), WAIT(timerfd_rest), WAIT(timerfd_set_again),
	WAIT(timerfd_in_grandchild), { 0 },
};

int main(int argc, char **argv)
{
	return argc == 3 ? after_exec(argv[2]) : run_wait(argc == 2 ? argv[1] : "", waits);
}
