/* Waits by one function of the C library; see waits.h. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <mqueue.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/select.h>
#include <sys/sem.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/times.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <threads.h>
#include <time.h>
#include <unistd.h>

#include "waits.h"

/* Sleeps */

static void wait_sleep(void) { CHECK(sleep(SECONDS) == 0); }
static void wait_times(void)
{
	struct tms used;
	clock_t start = times(&used);

	sleep(SECONDS);
	CHECK(times(&used) - start == SECONDS * sysconf(_SC_CLK_TCK));
}

static void wait_usleep(void) { CHECK(usleep(SECONDS * 1000000) == 0); }
static void wait_nanosleep(void) { CHECK(nanosleep(&length, NULL) == 0); }
static void wait_thrd_sleep(void) { CHECK(thrd_sleep(&length, NULL) == 0); }

static void wait_clock_nanosleep(void)
{
	CHECK(clock_nanosleep(CLOCK_MONOTONIC, 0, &length, NULL) == 0);
}

static void wait_clock_nanosleep_until(void)
{
	struct timespec end = in(CLOCK_REALTIME, SECONDS);

	CHECK(clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &end, NULL) == 0);
}

/* Descriptors */

static void wait_poll(void) { CHECK(poll(NULL, 0, SECONDS * 1000) == 0); }

static void wait_poll_many(void)
{
	static struct pollfd fds[1000];
	int ends[2];

	CHECK(pipe(ends) == 0);
	for (int i = 0; i < 1000; i++)
		fds[i] = (struct pollfd) { .fd = ends[0], .events = POLLIN };
	CHECK(poll(fds, 1000, SECONDS * 1000) == 0);
}

static void wait_ppoll(void)
{
	sigset_t none;

	sigemptyset(&none);
	CHECK(ppoll(NULL, 0, &length, &none) == 0);
}

static void wait_select(void)
{
	struct timeval time = { SECONDS, 0 };

	CHECK(select(0, NULL, NULL, NULL, &time) == 0);
	CHECK(time.tv_sec == 0 && time.tv_usec == 0);
}

static void wait_select_pipe(void)
{
	struct timeval time = { SECONDS, 0 };
	int ends[2];
	fd_set set;

	CHECK(pipe(ends) == 0);
	FD_ZERO(&set);
	FD_SET(ends[0], &set);
	CHECK(select(ends[0] + 1, &set, NULL, NULL, &time) == 0);
	CHECK(!FD_ISSET(ends[0], &set));
}

static void wait_pselect(void)
{
	CHECK(pselect(0, NULL, NULL, NULL, &length, NULL) == 0);
}

static void wait_epoll_wait(void)
{
	struct epoll_event event;
	int epoll = epoll_create1(0);

	CHECK(epoll_wait(epoll, &event, 1, SECONDS * 1000) == 0);
}

static void wait_epoll_pwait(void)
{
	struct epoll_event event;
	int epoll = epoll_create1(0);

	CHECK(epoll_pwait(epoll, &event, 1, SECONDS * 1000, NULL) == 0);
}

static void wait_timerfd(void)
{
	struct itimerspec timer = { .it_value = length };
	uint64_t count;
	int fd = timerfd_create(CLOCK_MONOTONIC, 0);

	CHECK(timerfd_settime(fd, 0, &timer, NULL) == 0);
	CHECK(read(fd, &count, sizeof count) == sizeof count && count == 1);
}

static void wait_timerfd_until(void)
{
	struct itimerspec timer = { .it_value = in(CLOCK_REALTIME, SECONDS) };
	struct pollfd ready = { .fd = timerfd_create(CLOCK_REALTIME, TFD_NONBLOCK), .events = POLLIN };
	uint64_t count;

	CHECK(timerfd_settime(ready.fd, TFD_TIMER_ABSTIME, &timer, NULL) == 0);
	CHECK(read(ready.fd, &count, sizeof count) == -1 && errno == EAGAIN);
	CHECK(poll(&ready, 1, -1) == 1);
	CHECK(read(ready.fd, &count, sizeof count) == sizeof count && count == 1);
}

#if __GLIBC_PREREQ(2, 35)
static void wait_epoll_pwait2(void)
{
	struct epoll_event event;
	int epoll = epoll_create1(0);

	CHECK(epoll_pwait2(epoll, &event, 1, &length, NULL) == 0);
}

static void wait_epoll_pwait2_syscall(void)
{
	struct epoll_event event;
	int epoll = epoll_create1(0);

	CHECK(syscall(SYS_epoll_pwait2, epoll, &event, 1, &length, NULL, 0) == 0);
}
#endif

/* Until an absolute time */

static void wait_sem_timedwait(void)
{
	struct timespec end = in(CLOCK_REALTIME, SECONDS);
	sem_t sem;

	sem_init(&sem, 0, 0);
	CHECK(sem_timedwait(&sem, &end) == -1 && errno == ETIMEDOUT);
}

static void wait_sem_clockwait(void)
{
	struct timespec end = in(CLOCK_MONOTONIC, SECONDS);
	sem_t sem;

	sem_init(&sem, 0, 0);
	CHECK(sem_clockwait(&sem, CLOCK_MONOTONIC, &end) == -1 && errno == ETIMEDOUT);
}

static void wait_cond_by(clockid_t clock)
{
	pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
	struct timespec end = in(clock, SECONDS);
	pthread_condattr_t attributes;
	pthread_cond_t condition;

	pthread_condattr_init(&attributes);
	pthread_condattr_setclock(&attributes, clock);
	pthread_cond_init(&condition, &attributes);
	pthread_mutex_lock(&mutex);
	CHECK(pthread_cond_timedwait(&condition, &mutex, &end) == ETIMEDOUT);
}

static void wait_pthread_cond_timedwait(void) { wait_cond_by(CLOCK_REALTIME); }
static void wait_pthread_cond_timedwait_monotonic(void) { wait_cond_by(CLOCK_MONOTONIC); }

static void wait_pthread_cond_clockwait(void)
{
	pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
	pthread_cond_t condition = PTHREAD_COND_INITIALIZER;
	struct timespec end = in(CLOCK_MONOTONIC, SECONDS);

	pthread_mutex_lock(&mutex);
	CHECK(pthread_cond_clockwait(&condition, &mutex, CLOCK_MONOTONIC, &end) == ETIMEDOUT);
}

static pthread_mutex_t signal_mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t signal_condition = PTHREAD_COND_INITIALIZER;
static int signalled;

static void *signal_later(void *argument)
{
	sleep(SECONDS);
	pthread_mutex_lock(&signal_mutex);
	signalled = 1;
	pthread_cond_signal(&signal_condition);
	pthread_mutex_unlock(&signal_mutex);
	return argument;
}

static void wait_pthread_cond_signal(void)
{
	struct timespec end = in(CLOCK_REALTIME, 2 * SECONDS);
	pthread_t thread;
	int error = 0;

	pthread_create(&thread, NULL, signal_later, NULL);
	pthread_mutex_lock(&signal_mutex);
	while (!signalled && !error)
		error = pthread_cond_timedwait(&signal_condition, &signal_mutex, &end);
	CHECK(error == 0);
}

static void wait_cnd_timedwait(void)
{
	struct timespec end;
	cnd_t condition;
	mtx_t mutex;

	timespec_get(&end, TIME_UTC);
	end.tv_sec += SECONDS;
	cnd_init(&condition);
	mtx_init(&mutex, mtx_timed);
	mtx_lock(&mutex);
	CHECK(cnd_timedwait(&condition, &mutex, &end) == thrd_timedout);
}

static int lock_in_thread(void *mutex)
{
	mtx_lock(mutex);
	while (pause())
		;
	return 0;
}

static void wait_mtx_timedlock(void)
{
	struct timespec end;
	thrd_t thread;
	mtx_t mutex;

	mtx_init(&mutex, mtx_timed);
	thrd_create(&thread, lock_in_thread, &mutex);
	while (mtx_trylock(&mutex) == thrd_success) {
		mtx_unlock(&mutex);
		sched_yield();
	}
	timespec_get(&end, TIME_UTC);
	end.tv_sec += SECONDS;
	CHECK(mtx_timedlock(&mutex, &end) == thrd_timedout);
}

static pthread_mutex_t held = PTHREAD_MUTEX_INITIALIZER;
static pthread_rwlock_t held_rwlock = PTHREAD_RWLOCK_INITIALIZER;

static void *wait_for_ever(void *argument)
{
	pthread_mutex_lock(&held);
	pthread_rwlock_wrlock(&held_rwlock);
	*(volatile int *)argument = 1;
	while (pause())
		;
	return NULL;
}

/* A thread that holds both locks. */
static pthread_t holder(void)
{
	static volatile int holds;
	pthread_t thread;

	pthread_create(&thread, NULL, wait_for_ever, (void *)&holds);
	while (!holds)
		sched_yield();
	return thread;
}

static void wait_pthread_mutex_timedlock(void)
{
	struct timespec end;

	holder();
	end = in(CLOCK_REALTIME, SECONDS);
	CHECK(pthread_mutex_timedlock(&held, &end) == ETIMEDOUT);
}

static void wait_pthread_mutex_clocklock(void)
{
	struct timespec end;

	holder();
	end = in(CLOCK_MONOTONIC, SECONDS);
	CHECK(pthread_mutex_clocklock(&held, CLOCK_MONOTONIC, &end) == ETIMEDOUT);
}

static void wait_pthread_rwlock_timedrdlock(void)
{
	struct timespec end;

	holder();
	end = in(CLOCK_REALTIME, SECONDS);
	CHECK(pthread_rwlock_timedrdlock(&held_rwlock, &end) == ETIMEDOUT);
}

static void wait_pthread_rwlock_timedwrlock(void)
{
	struct timespec end;

	holder();
	end = in(CLOCK_REALTIME, SECONDS);
	CHECK(pthread_rwlock_timedwrlock(&held_rwlock, &end) == ETIMEDOUT);
}

static void wait_pthread_rwlock_clockrdlock(void)
{
	struct timespec end;

	holder();
	end = in(CLOCK_MONOTONIC, SECONDS);
	CHECK(pthread_rwlock_clockrdlock(&held_rwlock, CLOCK_MONOTONIC, &end) == ETIMEDOUT);
}

static void wait_pthread_rwlock_clockwrlock(void)
{
	struct timespec end;

	holder();
	end = in(CLOCK_MONOTONIC, SECONDS);
	CHECK(pthread_rwlock_clockwrlock(&held_rwlock, CLOCK_MONOTONIC, &end) == ETIMEDOUT);
}

static void wait_pthread_timedjoin_np(void)
{
	pthread_t thread = holder();
	struct timespec end = in(CLOCK_REALTIME, SECONDS);

	CHECK(pthread_timedjoin_np(thread, NULL, &end) == ETIMEDOUT);
}

static void wait_pthread_clockjoin_np(void)
{
	pthread_t thread = holder();
	struct timespec end = in(CLOCK_MONOTONIC, SECONDS);

	CHECK(pthread_clockjoin_np(thread, NULL, CLOCK_MONOTONIC, &end) == ETIMEDOUT);
}

/* An empty queue with room for one message. */
static mqd_t new_queue(void)
{
	struct mq_attr attributes = { .mq_maxmsg = 1, .mq_msgsize = 8 };
	char name[64];
	mqd_t queue;

	snprintf(name, sizeof name, "/waits-%d", (int)getpid());
	queue = mq_open(name, O_CREAT | O_EXCL | O_RDWR, 0600, &attributes);
	CHECK(queue != -1);
	mq_unlink(name);
	return queue;
}

static void wait_mq_timedsend(void)
{
	struct timespec end = in(CLOCK_REALTIME, SECONDS);
	mqd_t queue = new_queue();

	CHECK(mq_send(queue, "first", 5, 0) == 0);
	CHECK(mq_timedsend(queue, "second", 6, 0, &end) == -1 && errno == ETIMEDOUT);
}

static void wait_mq_timedreceive(void)
{
	struct timespec end = in(CLOCK_REALTIME, SECONDS);
	mqd_t queue = new_queue();
	char message[8];

	CHECK(mq_timedreceive(queue, message, sizeof message, NULL, &end) == -1 && errno == ETIMEDOUT);
}

static void wait_semtimedop(void)
{
	struct sembuf operation = { .sem_op = -1 };
	int set = semget(IPC_PRIVATE, 1, 0600);
	int result, error;

	CHECK(set != -1);
	result = semtimedop(set, &operation, 1, &length);
	error = errno;
	semctl(set, 0, IPC_RMID);
	CHECK(result == -1 && error == EAGAIN);
}

static void wait_futex(void)
{
	uint32_t word = 0;

	CHECK(syscall(SYS_futex, &word, FUTEX_WAIT, 0, &length, NULL, 0) == -1 && errno == ETIMEDOUT);
}

static void wait_futex_until(void)
{
	struct timespec end = in(CLOCK_MONOTONIC, SECONDS);
	uint32_t word = 0;

	CHECK(syscall(SYS_futex, &word, FUTEX_WAIT_BITSET_PRIVATE, 0, &end, NULL,
		      FUTEX_BITSET_MATCH_ANY) == -1 && errno == ETIMEDOUT);
}

/* Signals */

static volatile sig_atomic_t alarms;

static void on_alarm(int signal)
{
	(void)signal;
	alarms++;
}

static void wait_sigtimedwait(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGUSR1);
	sigprocmask(SIG_BLOCK, &set, NULL);
	CHECK(sigtimedwait(&set, NULL, &length) == -1 && errno == EAGAIN);
}

static void wait_alarm(void)
{
	signal(SIGALRM, on_alarm);
	CHECK(alarm(SECONDS) == 0);
	CHECK(pause() == -1 && alarms == 1);
}

static void wait_alarm_blocked(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGALRM);
	sigprocmask(SIG_BLOCK, &set, NULL);
	CHECK(alarm(SECONDS) == 0 && sigwaitinfo(&set, NULL) == SIGALRM);
}

static void wait_setitimer(void)
{
	struct itimerval timer = { .it_value = { 1, 0 }, .it_interval = { 1, 0 } };

	signal(SIGALRM, on_alarm);
	CHECK(setitimer(ITIMER_REAL, &timer, NULL) == 0);
	while (alarms < SECONDS)
		pause();
}

static void wait_timer_create(void)
{
	struct itimerspec value = { .it_value = length };
	timer_t timer;

	signal(SIGALRM, on_alarm);
	CHECK(timer_create(CLOCK_MONOTONIC, NULL, &timer) == 0);
	CHECK(timer_settime(timer, 0, &value, NULL) == 0);
	CHECK(pause() == -1 && alarms == 1);
}

static void wait_timer_create_until(void)
{
	struct itimerspec value = { .it_value = in(CLOCK_REALTIME, SECONDS) };
	timer_t timer;

	signal(SIGALRM, on_alarm);
	CHECK(timer_create(CLOCK_REALTIME, NULL, &timer) == 0);
	CHECK(timer_settime(timer, TIMER_ABSTIME, &value, NULL) == 0);
	CHECK(pause() == -1 && alarms == 1);
}

static void wait_ualarm(void)
{
	signal(SIGALRM, on_alarm);
	CHECK(ualarm(500000, 500000) == 0);
	while (alarms < 2 * SECONDS)
		pause();
}

/* A real-time signal with a value, as in the manual page of timer_create. */
static void wait_timer_create_value(void)
{
	struct itimerspec value = { .it_value = length };
	struct sigevent event = { .sigev_notify = SIGEV_SIGNAL };
	siginfo_t info;
	timer_t timer;
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGRTMIN);
	sigprocmask(SIG_BLOCK, &set, NULL);
	event.sigev_signo = SIGRTMIN;
	event.sigev_value.sival_ptr = &timer;
	CHECK(timer_create(CLOCK_REALTIME, &event, &timer) == 0);
	CHECK(timer_settime(timer, 0, &value, NULL) == 0);
	CHECK(sigwaitinfo(&set, &info) == SIGRTMIN);
	CHECK(info.si_code == SI_TIMER && info.si_value.sival_ptr == &timer);
	CHECK(timer_delete(timer) == 0);
}

static sem_t expired;

static void on_timer(union sigval value)
{
	(void)value;
	sem_post(&expired);
}

static void wait_timer_create_thread(void)
{
	struct itimerspec value = { .it_value = { 1, 0 }, .it_interval = { 1, 0 } };
	struct sigevent event = { .sigev_notify = SIGEV_THREAD };
	timer_t timer;

	sem_init(&expired, 0, 0);
	event.sigev_notify_function = on_timer;
	CHECK(timer_create(CLOCK_MONOTONIC, &event, &timer) == 0);
	CHECK(timer_settime(timer, 0, &value, NULL) == 0);
	for (int i = 0; i < SECONDS; i++)
		CHECK(sem_wait(&expired) == 0);
	CHECK(timer_delete(timer) == 0);
}

/* Interrupted by a signal after 3 of 10 seconds. */
static void wait_interrupted(void)
{
	struct timespec time = { 10, 0 }, rest;

	signal(SIGALRM, on_alarm);
	if (fork() == 0) {
		sleep(SECONDS);
		kill(getppid(), SIGALRM);
		_exit(0);
	}
	CHECK(nanosleep(&time, &rest) == -1 && errno == EINTR);
	/* In turns, the child starts and signals some microseconds late. */
	CHECK(labs((rest.tv_sec - 7) * 1000000000L + rest.tv_nsec) < 1000000);
}

/* Without sleeping */

static int is_over(const struct timespec *end)
{
	struct timespec now = in(CLOCK_REALTIME, 0);

	return now.tv_sec > end->tv_sec || (now.tv_sec == end->tv_sec && now.tv_nsec >= end->tv_nsec);
}

static void wait_busy_clock(void)
{
	struct timespec end = in(CLOCK_REALTIME, SECONDS);

	while (!is_over(&end))
		;
}

static void wait_busy_poll(void)
{
	struct timespec end = in(CLOCK_REALTIME, SECONDS);

	while (!is_over(&end))
		poll(NULL, 0, 0);
}

/* Other threads and processes */

static void wait_child(void)
{
	pid_t child = fork();

	if (child == 0) {
		sleep(SECONDS);
		_exit(0);
	}
	CHECK(waitpid(child, NULL, 0) == child);
}

/* Looks again and again whether the child has exited, as shells and init scripts do. */
static void wait_child_without_blocking(void)
{
	pid_t child = fork();

	if (child == 0) {
		usleep(SECONDS * 1000000 - 50000);
		_exit(0);
	}
	while (waitpid(child, NULL, WNOHANG) == 0)
		usleep(100000);
}

static void wait_exec(void)
{
	struct itimerval timer = { .it_value = { SECONDS, 0 } };
	int status;

	/* The timer survives exec, and ends the child. */
	if (fork() == 0) {
		setitimer(ITIMER_REAL, &timer, NULL);
		execlp("sleep", "sleep", "100", NULL);
		_exit(1);
	}
	CHECK(wait(&status) > 0 && WIFSIGNALED(status) && WTERMSIG(status) == SIGALRM);
}

static void *sleep_in_thread(void *argument)
{
	sleep(100);
	return argument;
}

static void wait_cancelled(void)
{
	pthread_t thread;
	void *result;

	pthread_create(&thread, NULL, sleep_in_thread, NULL);
	sleep(SECONDS);
	CHECK(pthread_cancel(thread) == 0);
	CHECK(pthread_join(thread, &result) == 0 && result == PTHREAD_CANCELED);
	/* The lowest free descriptor is still 3 or 4. */
	CHECK(dup(0) <= 4);
}

static void *reply_to_pairs(void *listener)
{
	int fd = accept(*(int *)listener, NULL, NULL);
	char byte;

	while (read(fd, &byte, 1) == 1 && read(fd, &byte, 1) == 1)
		CHECK(write(fd, "r", 1) == 1);
	close(fd);
	return NULL;
}

/* The peer does not reply to the first message of a pair, so that the kernel may delay the second one. */
static void wait_tcp(void)
{
	struct sockaddr_in address;
	int listener = socket(AF_INET, SOCK_STREAM, 0), fd = socket(AF_INET, SOCK_STREAM, 0);
	socklen_t size = sizeof address;
	struct pollfd reply = { fd, POLLIN, 0 };
	pthread_t thread;
	char byte;

	CHECK(listen(listener, 1) == 0);
	CHECK(getsockname(listener, (struct sockaddr *)&address, &size) == 0);
	pthread_create(&thread, NULL, reply_to_pairs, &listener);
	address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	CHECK(connect(fd, (struct sockaddr *)&address, size) == 0);
	for (int i = 0; i < 50; i++) {
		CHECK(write(fd, "a", 1) == 1 && write(fd, "b", 1) == 1);
		CHECK(poll(&reply, 1, 1000) == 1 && read(fd, &byte, 1) == 1);
	}
	close(fd);
	pthread_join(thread, NULL);
	sleep(SECONDS);
}

static const struct wait waits[] = {
	WAIT(sleep), WAIT(times), WAIT(usleep), WAIT(nanosleep), WAIT(thrd_sleep), WAIT(clock_nanosleep),
	WAIT(clock_nanosleep_until), WAIT(poll), WAIT(poll_many), WAIT(ppoll), WAIT(select), WAIT(select_pipe),
	WAIT(pselect), WAIT(epoll_wait), WAIT(epoll_pwait),
#if __GLIBC_PREREQ(2, 35)
	WAIT(epoll_pwait2), WAIT(epoll_pwait2_syscall),
#endif
	WAIT(timerfd), WAIT(timerfd_until),
	WAIT(sem_timedwait), WAIT(sem_clockwait), WAIT(pthread_cond_timedwait),
	WAIT(pthread_cond_timedwait_monotonic), WAIT(pthread_cond_clockwait), WAIT(pthread_cond_signal),
	WAIT(cnd_timedwait), WAIT(mtx_timedlock), WAIT(pthread_mutex_timedlock), WAIT(pthread_mutex_clocklock),
	WAIT(pthread_rwlock_timedrdlock), WAIT(pthread_rwlock_timedwrlock),
	WAIT(pthread_rwlock_clockrdlock), WAIT(pthread_rwlock_clockwrlock), WAIT(pthread_timedjoin_np),
	WAIT(pthread_clockjoin_np), WAIT(mq_timedsend),
	WAIT(mq_timedreceive), WAIT(futex), WAIT(futex_until), WAIT(sigtimedwait), WAIT(alarm),
	WAIT(alarm_blocked), WAIT(setitimer), WAIT(ualarm), WAIT(timer_create), WAIT(timer_create_until), WAIT(timer_create_value),
	WAIT(timer_create_thread), WAIT(semtimedop), WAIT(interrupted), WAIT(busy_clock), WAIT(busy_poll),
	WAIT(child), WAIT(child_without_blocking), WAIT(exec), WAIT(cancelled), WAIT(tcp),
	{ 0 },
};

int main(int argc, char **argv)
{
	return run_wait(argc == 2 ? argv[1] : "", waits);
}
