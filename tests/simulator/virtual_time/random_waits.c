/*
 * random_waits SEED LATENESS - several processes with several threads, each of which waits in random ways for random times.
 * Prints every wait that does not end within LATENESS nanoseconds after its deadline, and "ok" for each process.
 */
#include <errno.h>
#include <linux/futex.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/select.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define MS 1000000LL

enum { WAITS = 6, MAX_THREADS = 4, MAX_PROCESSES = 3 };

/* The main thread holds the first for ever. The second belongs to an idle worker's condition variable. */
static pthread_mutex_t locked = PTHREAD_MUTEX_INITIALIZER, workers = PTHREAD_MUTEX_INITIALIZER;

static long long lateness;

static long long now(clockid_t clock)
{
	struct timespec time;

	clock_gettime(clock, &time);
	return time.tv_sec * 1000 * MS + time.tv_nsec;
}

static struct timespec timespec_of(long long time)
{
	return (struct timespec){time / (1000 * MS), time % (1000 * MS)};
}

static struct timespec in(int ms)
{
	return timespec_of(now(CLOCK_REALTIME) + ms * MS);
}

static void by_nanosleep(int ms)
{
	struct timespec time = timespec_of(ms * MS);

	nanosleep(&time, NULL);
}

static void by_poll(int ms)
{
	poll(NULL, 0, ms);
}

static void by_select(int ms)
{
	struct timeval time = {ms / 1000, ms % 1000 * 1000};

	select(0, NULL, NULL, NULL, &time);
}

static void by_epoll(int ms)
{
	struct epoll_event event;
	int fd = epoll_create1(0);

	epoll_wait(fd, &event, 1, ms);
	close(fd);
}

static void by_timerfd(int ms)
{
	struct itimerspec time = {.it_value = timespec_of(ms * MS)};
	struct pollfd timer = {timerfd_create(CLOCK_MONOTONIC, 0), POLLIN, 0};

	timerfd_settime(timer.fd, 0, &time, NULL);
	poll(&timer, 1, -1);
	close(timer.fd);
}

static void by_sigtimedwait(int ms)
{
	struct timespec time = timespec_of(ms * MS);
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGUSR2);
	sigtimedwait(&set, NULL, &time);
}

static void wait_with(pthread_mutex_t *mutex, int ms)
{
	pthread_cond_t condition = PTHREAD_COND_INITIALIZER;
	struct timespec until = in(ms);

	pthread_mutex_lock(mutex);
	while (pthread_cond_timedwait(&condition, mutex, &until) != ETIMEDOUT) {
	}
	pthread_mutex_unlock(mutex);
}

static void by_condition(int ms)
{
	pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

	wait_with(&mutex, ms);
}

static void by_semaphore(int ms)
{
	struct timespec until = in(ms);
	sem_t semaphore;

	sem_init(&semaphore, 0, 0);
	sem_timedwait(&semaphore, &until);
}

static void by_mutex(int ms)
{
	struct timespec until = in(ms);

	pthread_mutex_timedlock(&locked, &until);
}

static void by_futex(int ms)
{
	struct timespec time = timespec_of(ms * MS);
	int word = 0;

	syscall(SYS_futex, &word, FUTEX_WAIT_PRIVATE, 0, &time, NULL, 0);
}

/* Meanwhile the worker has a registered deadline, but waits for its mutex without a timeout. */
static void holding_workers_mutex(int ms)
{
	int is_held = pthread_mutex_trylock(&workers) == 0;

	by_semaphore(ms / 2);
	by_futex(ms - ms / 2);
	if (is_held) {
		pthread_mutex_unlock(&workers);
	}
}

#define WAY(function) {#function, function}

static const struct {
	const char *name;
	void (*wait)(int ms);
} ways[] = {
	WAY(by_nanosleep), WAY(by_poll),      WAY(by_select), WAY(by_epoll), WAY(by_timerfd),
	WAY(by_sigtimedwait), WAY(by_condition), WAY(by_semaphore), WAY(by_mutex), WAY(by_futex),
	WAY(holding_workers_mutex),
};

static void *work(void *unused)
{
	for (;;) {
		wait_with(&workers, 3600 * 1000);
	}
	return unused;
}

static void *wait_randomly(void *argument)
{
	static const int times[] = {1, 2, 20, 1000, 1000, 1000, 2500, 7000, 100000};
	unsigned int seed = (unsigned int)(size_t)argument;

	for (int i = 0; i < WAITS; i++) {
		size_t way = (size_t)rand_r(&seed) % COUNT(ways);
		int ms = times[(size_t)rand_r(&seed) % COUNT(times)];
		long long start = now(CLOCK_MONOTONIC), time;

		ways[way].wait(ms);
		time = now(CLOCK_MONOTONIC) - start;
		if (time <= ms * MS || time > ms * MS + lateness) {
			printf("%s: %d ms took %lld ns\n", ways[way].name, ms, time);
		}
	}
	return NULL;
}

static void run_threads(unsigned int seed)
{
	pthread_t threads[MAX_THREADS], worker;
	int count = 1 + rand_r(&seed) % MAX_THREADS;

	pthread_mutex_lock(&locked);
	if (rand_r(&seed) % 4 != 0) {
		pthread_create(&worker, NULL, work, NULL);
	}
	for (int i = 0; i < count; i++) {
		pthread_create(&threads[i], NULL, wait_randomly, (void *)(size_t)rand_r(&seed));
	}
	for (int i = 0; i < count; i++) {
		pthread_join(threads[i], NULL);
	}
	puts("ok");
}

int main(int argc, char **argv)
{
	unsigned int seed = argc == 3 ? (unsigned int)atoi(argv[1]) : 0;

	/* Each other process moves the clock on by a microsecond, perhaps during a wait. */
	lateness = (argc == 3 ? atoll(argv[2]) : 0) + MAX_PROCESSES * 1000;
	for (int left = rand_r(&seed) % MAX_PROCESSES; left >= 0; left--) {
		unsigned int own = (unsigned int)rand_r(&seed);

		if (fork() == 0) {
			run_threads(own);
			return 0;
		}
	}
	while (wait(NULL) > 0) {
	}
	return 0;
}
