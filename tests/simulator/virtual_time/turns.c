/*
 * turns WAY - uses threads, processes and signals in one way, and exits with 0 if all behaves as POSIX says.
 * "--list" prints the ways. Those that begin with "order" also print in which order things have happened.
 */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <setjmp.h>
#include <signal.h>
#include <spawn.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/times.h>
#include <sys/wait.h>
#include <threads.h>
#include <time.h>
#include <unistd.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define MS 1000000LL

enum { THREADS = 5, ROUNDS = 4 };

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t condition = PTHREAD_COND_INITIALIZER;
static pthread_rwlock_t rwlock = PTHREAD_RWLOCK_INITIALIZER;
static pthread_spinlock_t spinlock;
static sem_t semaphore;
static atomic_int flag, noted;
static int ends[2];
static char order[100];

static long long now(clockid_t clock)
{
	struct timespec time;

	assert(clock_gettime(clock, &time) == 0);
	return time.tv_sec * 1000 * MS + time.tv_nsec;
}

static void nap(void)
{
	while (usleep(20000) != 0) {
	}
}

static void note(void *name)
{
	order[noted++] = (char)(size_t)name;
}

/* Runs a function in several threads. `meanwhile` runs when they have had time to block. */
static void in_threads(void *(*function)(void *), void (*meanwhile)(pthread_t *threads))
{
	pthread_t threads[THREADS];

	for (size_t i = 0; i < THREADS; i++) {
		assert(pthread_create(&threads[i], NULL, function, (void *)('a' + i)) == 0);
	}
	if (meanwhile) {
		nap();
		meanwhile(threads);
	}
	for (size_t i = 0; i < THREADS; i++) {
		assert(pthread_join(threads[i], NULL) == 0);
	}
	puts(order);
}

static void await_success(void)
{
	int status;

	assert(wait(&status) > 0 && status == 0);
}

static void *share(size_t size)
{
	return mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
}

static void *by_locks(void *name)
{
	for (int i = 0; i < ROUNDS; i++) {
		pthread_mutex_lock(&mutex);
		note(name);
		usleep(100);
		pthread_mutex_unlock(&mutex);
		pthread_rwlock_wrlock(&rwlock);
		usleep(100);
		pthread_rwlock_unlock(&rwlock);
		pthread_spin_lock(&spinlock);
		sched_yield();
		pthread_spin_unlock(&spinlock);
	}
	return NULL;
}

static void order_of_locks(void)
{
	pthread_spin_init(&spinlock, PTHREAD_PROCESS_PRIVATE);
	in_threads(by_locks, NULL);
}

static void *by_condition(void *name)
{
	pthread_mutex_lock(&mutex);
	while (!flag) {
		pthread_cond_wait(&condition, &mutex);
	}
	note(name);
	pthread_mutex_unlock(&mutex);
	return NULL;
}

static void broadcast(pthread_t *threads)
{
	(void)threads;
	pthread_mutex_lock(&mutex);
	flag = 1;
	pthread_cond_broadcast(&condition);
	pthread_mutex_unlock(&mutex);
}

static void order_of_condition(void)
{
	in_threads(by_condition, broadcast);
}

static void *by_others(void *name)
{
	char byte;

	while (!flag) {
		syscall(SYS_futex, &flag, FUTEX_WAIT_PRIVATE, 0, NULL, NULL, 0);
	}
	note(name);
	assert(sem_wait(&semaphore) == 0);
	note(name);
	assert(read(ends[0], &byte, 1) == 1);
	note(name);
	return NULL;
}

static void wake_others(pthread_t *threads)
{
	(void)threads;
	flag = 1;
	assert(syscall(SYS_futex, &flag, FUTEX_WAKE_PRIVATE, THREADS, NULL, NULL, 0) <= THREADS);
	nap();
	for (int i = 0; i < THREADS; i++) {
		sem_post(&semaphore);
	}
	nap();
	assert(write(ends[1], "abcde", THREADS) == THREADS);
}

static void order_of_futex_semaphore_and_pipe(void)
{
	assert(sem_init(&semaphore, 0, 0) == 0 && pipe(ends) == 0);
	in_threads(by_others, wake_others);
}

static __thread void *own_name;
static __thread volatile sig_atomic_t is_handled;

static void handle(int number)
{
	(void)number;
	note(own_name);
	is_handled = 1;
}

static void *by_signal(void *name)
{
	for (own_name = name; !is_handled;) {
		sleep(1);
	}
	return NULL;
}

static void signal_all(pthread_t *threads)
{
	for (int i = 0; i < THREADS; i++) {
		pthread_kill(threads[i], SIGUSR1);
	}
}

static void order_of_handlers(void)
{
	signal(SIGUSR1, handle);
	in_threads(by_signal, signal_all);
}

/* Children start by fork and by posix_spawn, and later continue together after SIGCONT. */
static void order_of_processes(void)
{
	pid_t children[THREADS];
	char *words[] = {"sh", "-c", "printf s", NULL};

	for (int i = 0; i < THREADS; i++) {
		if ((children[i] = fork()) == 0) {
			char name = (char)('a' + i);

			assert(write(1, &name, 1) == 1);
			usleep(200000);
			_exit(write(1, &name, 1) != 1);
		}
		assert(posix_spawnp(NULL, "sh", NULL, NULL, words, environ) == 0);
	}
	nap();
	for (int i = 0; i < 2 * THREADS; i++) {
		kill(children[i % THREADS], i < THREADS ? SIGSTOP : SIGCONT);
		usleep(i == THREADS - 1 ? 300000 : 0);
	}
	for (int i = 0; i < 2 * THREADS; i++) {
		await_success();
	}
	puts("");
}

/* Also waits for CPU time. */
static void order_of_machine(void)
{
	struct rusage usage;
	struct tms ticks;
	double load;
	char text[100] = "";
	FILE *file = fopen("/proc/loadavg", "r");

	for (long long end = now(CLOCK_THREAD_CPUTIME_ID) + 30 * MS; now(CLOCK_THREAD_CPUTIME_ID) < end;) {
	}
	assert(getrusage(RUSAGE_SELF, &usage) == 0 && times(&ticks) != -1 && getloadavg(&load, 1) == 1);
	assert(fgets(text, sizeof(text), file) && ticks.tms_utime + ticks.tms_stime >= 2);
	printf("%ld %ld %ld %.2f %s", usage.ru_utime.tv_usec, ticks.tms_utime, clock(), load, text);
}

static void *set_flag(void *unused)
{
	nap();
	flag = 1;
	return unused;
}

static void *set_flag_at_once(void *unused)
{
	flag = 1;
	return unused;
}

static void loops_end(void)
{
	pthread_t thread;

	pthread_create(&thread, NULL, set_flag, NULL);
	while (!flag) {
		sched_yield();
	}
	flag = 0;
	pthread_create(&thread, NULL, set_flag_at_once, NULL);
	while (!flag) {
	}
	if (fork() == 0) {
		_exit(0);
	}
	while (waitpid(-1, NULL, WNOHANG) == 0) {
	}
}

/* The loop of libqb, for which a timer is due only after its time. */
static void clock_passes_deadline(void)
{
	struct epoll_event event;
	int set = epoll_create1(0);

	for (int i = 0; i < 5; i++) {
		long long end = now(CLOCK_MONOTONIC) + 10 * MS;

		assert(epoll_wait(set, &event, 1, 10) == 0 && now(CLOCK_MONOTONIC) > end);
	}
}

static void *lock_and_exit(void *lock)
{
	pthread_mutex_lock(lock);
	flag = 1;
	nap();
	return NULL;
}

static void kinds_of_mutexes(void)
{
	pthread_mutexattr_t attributes;
	pthread_mutex_t checked, robust;
	pthread_t thread;

	pthread_mutexattr_init(&attributes);
	pthread_mutexattr_settype(&attributes, PTHREAD_MUTEX_ERRORCHECK);
	pthread_mutex_init(&checked, &attributes);
	assert(pthread_cond_wait(&condition, &checked) == EPERM);
	assert(pthread_mutex_lock(&checked) == 0 && pthread_mutex_lock(&checked) == EDEADLK);
	pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST);
	pthread_mutex_init(&robust, &attributes);
	pthread_create(&thread, NULL, lock_and_exit, &robust);
	while (!flag) {
		usleep(1000);
	}
	assert(pthread_mutex_lock(&robust) == EOWNERDEAD);
}

static void objects_of_two_processes(void)
{
	struct {
		pthread_mutex_t mutex;
		pthread_cond_t condition;
		sem_t semaphore;
		int is_set;
	} *shared = share(sizeof(*shared));
	pthread_mutexattr_t of_mutex;
	pthread_condattr_t of_condition;

	pthread_mutexattr_init(&of_mutex);
	pthread_mutexattr_setpshared(&of_mutex, PTHREAD_PROCESS_SHARED);
	pthread_mutex_init(&shared->mutex, &of_mutex);
	pthread_condattr_init(&of_condition);
	pthread_condattr_setpshared(&of_condition, PTHREAD_PROCESS_SHARED);
	pthread_cond_init(&shared->condition, &of_condition);
	sem_init(&shared->semaphore, 1, 0);
	pthread_mutex_lock(&shared->mutex);
	if (fork() == 0) {
		pthread_mutex_lock(&shared->mutex);
		shared->is_set = 1;
		pthread_cond_signal(&shared->condition);
		pthread_mutex_unlock(&shared->mutex);
		nap();
		_exit(sem_post(&shared->semaphore));
	}
	nap();
	while (!shared->is_set) {
		pthread_cond_wait(&shared->condition, &shared->mutex);
	}
	assert(sem_wait(&shared->semaphore) == 0);
	await_success();
}

static void expect_locked(void *unused)
{
	(void)unused;
	assert(pthread_mutex_trylock(&mutex) == EBUSY);
	pthread_mutex_unlock(&mutex);
}

static void *wait_for_ever(void *unused)
{
	pthread_mutex_lock(&mutex);
	pthread_cleanup_push(expect_locked, NULL);
	for (;;) {
		pthread_cond_wait(&condition, &mutex);
	}
	pthread_cleanup_pop(0);
	return unused;
}

static void cancellation(void)
{
	pthread_t thread;
	void *result;

	pthread_create(&thread, NULL, wait_for_ever, NULL);
	nap();
	assert(pthread_cancel(thread) == 0 && pthread_join(thread, &result) == 0 && result == PTHREAD_CANCELED);
	assert(pthread_mutex_trylock(&mutex) == 0);
}

static sigjmp_buf target;

static void jump(int number)
{
	siglongjmp(target, number);
}

static void sleep_and_write(int number)
{
	usleep(1000);
	assert(write(ends[1], &number, 1) == 1);
}

static void ignore(int number)
{
	(void)number;
}

static void alarm_soon(void (*handler)(int), int flags)
{
	struct sigaction action = {.sa_handler = handler, .sa_flags = flags};

	assert(sigaction(SIGALRM, &action, NULL) == 0 && sigaction(SIGALRM, NULL, &action) == 0);
	assert(action.sa_handler == handler);
	ualarm(100000, 0);
}

static void handlers_during_waits(void)
{
	char byte;

	assert(pipe(ends) == 0 && sem_init(&semaphore, 0, 0) == 0);
	alarm_soon(ignore, 0);
	assert(read(ends[0], &byte, 1) == -1 && errno == EINTR);
	alarm_soon(ignore, 0);
	assert(sem_wait(&semaphore) == -1 && errno == EINTR);
	alarm_soon(ignore, SA_RESTART);
	assert(poll(NULL, 0, -1) == -1 && errno == EINTR);
	alarm_soon(sleep_and_write, SA_RESTART);
	assert(read(ends[0], &byte, 1) == 1);
	if (sigsetjmp(target, 1) == 0) {
		alarm_soon(jump, 0);
		sem_wait(&semaphore);
		abort();
	}
	assert(signal(SIGALRM, SIG_DFL) == jump);
	nap();
}

static void reads_that_do_not_block(void)
{
	char directory[] = "/tmp/turns-XXXXXX", byte;
	int fifo;

	assert(mkdtemp(directory) && chdir(directory) == 0 && mkfifo("fifo", 0600) == 0);
	fifo = open("fifo", O_RDONLY | O_NONBLOCK);
	assert(unlink("fifo") == 0 && rmdir(directory) == 0 && fcntl(fifo, F_SETFL, 0) == 0);
	assert(read(fifo, &byte, 1) == 0 && !(fcntl(fifo, F_GETFL) & O_NONBLOCK));
	assert(pipe(ends) == 0 && read(ends[1], &byte, 1) == -1 && errno == EBADF && read(ends[0], &byte, 0) == 0);
	assert(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0 && accept(ends[0], NULL, NULL) == -1 && errno == EINVAL);
}

static void descriptors_are_closed(void)
{
	nap();
	for (int fd = 3; fd < 1024; fd++) {
		close(fd);
	}
	nap();
}

static void child_of_vfork_sleeps(void)
{
	nap();
	if (vfork() == 0) {
		nap();
		_exit(0);
	}
	await_success();
	nap();
}

static mtx_t c11_mutex;
static cnd_t c11_condition;

static int signal_c11(void *unused)
{
	mtx_lock(&c11_mutex);
	flag = 1;
	cnd_signal(&c11_condition);
	mtx_unlock(&c11_mutex);
	return unused ? 0 : -7;
}

static void threads_of_c11(void)
{
	thrd_t thread;
	pthread_t setter;
	int result;

	assert(pthread_create(&setter, NULL, set_flag_at_once, NULL) == 0);
	while (!flag) {
		thrd_yield();
	}
	flag = 0;
	assert(mtx_init(&c11_mutex, mtx_plain) == thrd_success && cnd_init(&c11_condition) == thrd_success);
	mtx_lock(&c11_mutex);
	assert(thrd_create(&thread, signal_c11, NULL) == thrd_success);
	nap();
	while (!flag) {
		assert(cnd_wait(&c11_condition, &c11_mutex) == thrd_success);
	}
	assert(thrd_join(thread, &result) == thrd_success && result == -7);
}

/* Prints the most milliseconds that locks have taken within one of ten seconds. */
static void time_of_locks(void)
{
	long long most = 0;

	for (int second = 0; second < 10; second++) {
		long long end = now(CLOCK_MONOTONIC) + 1000 * MS, sum = 0;

		for (long long start; (start = now(CLOCK_MONOTONIC)) < end; usleep(10000)) {
			for (int i = 0; i < 100; i++) {
				pthread_mutex_lock(&mutex);
				pthread_mutex_unlock(&mutex);
			}
			sum += (now(CLOCK_MONOTONIC) < end ? now(CLOCK_MONOTONIC) : end) - start;
		}
		most = sum > most ? sum : most;
	}
	printf("%lld\n", most / MS);
}

static void deadlock(void)
{
	pthread_mutex_lock(&mutex);
	in_threads(by_condition, NULL);
}

/* A child writes to a new pipe after a moment. Returns the other end. */
static int readable_soon(void)
{
	assert(pipe(ends) == 0);
	if (fork() == 0) {
		nap();
		_exit(write(ends[1], "x", 1) != 1);
	}
	return ends[0];
}

static void await_pipe(struct pollfd *fds, int count)
{
	long long start = now(CLOCK_MONOTONIC);

	assert(poll(fds, count, 60000) == 1 && fds[0].revents == POLLIN && now(CLOCK_MONOTONIC) < start + 30000 * MS);
	await_success();
	close(ends[0]);
	close(ends[1]);
}

static void descriptors_end_their_waits(void)
{
	struct pollfd fds[150];
	int inner = epoll_create1(0), outer = epoll_create1(0), silent[2];

	/* A number is used again, and stands in the array twice. */
	for (int round = 0; round < 2; round++) {
		fds[0] = (struct pollfd){readable_soon(), POLLIN, 0};
		fds[1] = (struct pollfd){ends[0], POLLPRI, 0};
		await_pipe(fds, 2);
	}
	assert(epoll_ctl(outer, EPOLL_CTL_ADD, inner, &(struct epoll_event){.events = EPOLLIN}) == 0);
	assert(epoll_ctl(inner, EPOLL_CTL_ADD, readable_soon(), &(struct epoll_event){.events = EPOLLIN}) == 0);
	fds[0] = (struct pollfd){outer, POLLIN, 0};
	await_pipe(fds, 1);

	/* That of an earlier wait does not end this one. */
	fds[0] = (struct pollfd){readable_soon(), POLLIN, 0};
	poll(fds, 1, 1);
	assert(pipe(silent) == 0 && poll(&(struct pollfd){silent[0], POLLIN, 0}, 1, 300) == 0);
	await_pipe(fds, 1);

	for (size_t i = 1; i < COUNT(fds); i++) {
		fds[i] = (struct pollfd){dup(silent[0]), POLLIN, 0};
	}
	fds[0] = (struct pollfd){readable_soon(), POLLIN, 0};
	await_pipe(fds, COUNT(fds));
}

/* The child blocks without an announcement after it has sent the signal. */
static void signalfd_ends_wait(void)
{
	struct epoll_event event = {.events = EPOLLIN};
	struct signalfd_siginfo info;
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGUSR1);
	sigprocmask(SIG_BLOCK, &set, NULL);
	int signals = signalfd(-1, &set, 0), poller = epoll_create1(0);
	assert(epoll_ctl(poller, EPOLL_CTL_ADD, signals, &event) == 0);
	for (int round = 0; round < 2; round++) {
		long long start = now(CLOCK_MONOTONIC);
		pid_t child = fork();

		if (child == 0) {
			nap();
			kill(getppid(), SIGUSR1);
			pause();
		}
		assert((round ? epoll_wait(poller, &event, 1, 60000) : poll(&(struct pollfd){signals, POLLIN, 0}, 1, 60000)) == 1);
		assert(read(signals, &info, sizeof(info)) == sizeof(info) && now(CLOCK_MONOTONIC) < start + 30000 * MS);
		assert(kill(child, SIGKILL) == 0 && wait(NULL) == child);
	}
}

/* The client of a file system waits in state D while its daemon sleeps. */
static void daemon_of_fuse_sleeps(void)
{
	int device = open("/dev/fuse", O_RDWR);
	char options[100], request[8192];
	struct timespec before, after;

	snprintf(options, sizeof(options), "fd=%d,rootmode=40000,user_id=0,group_id=0", device);
	assert(unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0);
	assert(mkdir("files", 0700) == 0 && mount("turns", "files", "fuse", 0, options) == 0);
	clock_gettime(CLOCK_MONOTONIC, &before);
	assert(read(device, request, sizeof(request)) > 0);
	clock_gettime(CLOCK_MONOTONIC, &after);
	puts(after.tv_nsec == before.tv_nsec ? "read at once" : "read in a new turn");
	fflush(stdout);
	if (fork() == 0) {
		close(device);
		_exit(access("files/any", F_OK) == 0);
	}
	sleep(1000);
	assert(waitpid(-1, NULL, WNOHANG) == 0);
	close(device);
	await_success();
}

/* Holds `mutex` during most of its eleven calls. Eleven divides 100,001, the calls of the longest turn. */
static void *hold_mostly(void *unused)
{
	static pthread_mutex_t inner = PTHREAD_MUTEX_INITIALIZER;

	pthread_mutex_lock(&mutex);
	noted = 1;
	while (!flag) {
		pthread_mutex_unlock(&mutex);
		pthread_mutex_lock(&mutex);
		for (int i = 0; i < 4; i++) {
			pthread_mutex_lock(&inner);
			pthread_mutex_unlock(&inner);
		}
		pthread_cond_signal(&condition);
	}
	pthread_mutex_unlock(&mutex);
	return unused;
}

static void *poll_under_lock(void *unused)
{
	struct pollfd output = { STDOUT_FILENO, POLLOUT, 0 };

	for (noted = 1; !flag;) {
		pthread_mutex_lock(&mutex);
		poll(&output, 1, -1);
		pthread_cond_signal(&condition);
		pthread_mutex_unlock(&mutex);
	}
	return unused;
}

static void take_lock_from(void *(*holder)(void *))
{
	pthread_t thread;

	assert(pthread_create(&thread, NULL, holder, NULL) == 0);
	while (!noted || pthread_mutex_trylock(&mutex) != 0) {
		usleep(1);
	}
	flag = 1;
	pthread_mutex_unlock(&mutex);
	assert(pthread_join(thread, NULL) == 0);
}

static void lock_is_seldom_free(void)
{
	take_lock_from(hold_mostly);
}

static void lock_is_held_in_poll(void)
{
	take_lock_from(poll_under_lock);
}

#define WAY(function) {#function, function}

static const struct {
	const char *name;
	void (*run)(void);
} ways[] = {
	WAY(order_of_locks), WAY(order_of_condition), WAY(order_of_futex_semaphore_and_pipe), WAY(order_of_handlers),
	WAY(order_of_processes), WAY(order_of_machine), WAY(loops_end), WAY(clock_passes_deadline),
	WAY(kinds_of_mutexes), WAY(objects_of_two_processes), WAY(cancellation), WAY(handlers_during_waits),
	WAY(reads_that_do_not_block), WAY(descriptors_are_closed), WAY(child_of_vfork_sleeps), WAY(threads_of_c11),
	WAY(descriptors_end_their_waits), WAY(signalfd_ends_wait),
}, unlisted[] = {WAY(time_of_locks), WAY(deadlock), WAY(daemon_of_fuse_sleeps),
	WAY(lock_is_seldom_free), WAY(lock_is_held_in_poll)};

int main(int argc, char **argv)
{
	assert(argc == 2);
	for (size_t i = 0; i < COUNT(ways); i++) {
		if (strcmp(argv[1], "--list") == 0) {
			puts(ways[i].name);
		} else if (strcmp(argv[1], ways[i].name) == 0) {
			ways[i].run();
		}
	}
	for (size_t i = 0; i < COUNT(unlisted); i++) {
		if (strcmp(argv[1], unlisted[i].name) == 0) {
			unlisted[i].run();
		}
	}
	return 0;
}
