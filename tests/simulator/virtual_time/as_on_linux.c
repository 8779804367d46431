/* as_on_linux CASE: prints the results of calls. They must be the same with and without the simulation. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define SHOW(call) show(#call, call)
#define THREAD(name) static void *name(__attribute__((unused)) void *unused)

static int ends[2];
static char byte;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_rwlock_t lock = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
static sem_t semaphore;
static volatile sig_atomic_t was_signalled;

static void *show(const char *call, long result)
{
	printf("%s: %ld %s\n", call, result, result < 0 ? strerror(errno) : "");
	return NULL;
}

/* Returns when the thread has had the time to block. */
static pthread_t start(void *(*routine)(void *))
{
	pthread_t thread;

	pthread_create(&thread, NULL, routine, NULL);
	usleep(500000);
	return thread;
}

static void join(pthread_t thread)
{
	void *result;

	if (pthread_timedjoin_np(thread, &result, &(struct timespec){ .tv_sec = time(NULL) + 60 }) != 0) {
		puts("a thread hangs");
		exit(1);
	}
	if (result == PTHREAD_CANCELED)
		puts("cancelled");
}

THREAD(in_read) { return SHOW(read(ends[0], &byte, 1)); }
THREAD(in_recv) { return SHOW(recv(ends[0], &byte, 1, 0)); }
THREAD(in_accept) { return SHOW(accept(ends[0], NULL, NULL)); }
THREAD(in_poll) { return SHOW(poll(&(struct pollfd){ ends[0], POLLIN, 0 }, 1, -1)); }
THREAD(in_epoll) { return SHOW(epoll_wait(ends[0], &(struct epoll_event){ 0 }, 1, 100000)); }
THREAD(in_sem_wait) { return SHOW(sem_wait(&semaphore)); }

THREAD(in_timed_recv)
{
	setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){ .tv_sec = 100 }, sizeof(struct timeval));
	return in_recv(NULL);
}

static void shut_down(void *(*routine)(void *))
{
	pthread_t thread = start(routine);

	shutdown(ends[0], SHUT_RDWR);
	close(ends[0]);
	join(thread);
}

static void shutdown_and_close(void)
{
	void *(*routines[])(void *) = { in_read, in_recv, in_timed_recv, in_poll };

	for (int i = 0; i < 4; i++) {
		socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
		shut_down(routines[i]);
	}
	ends[0] = socket(AF_UNIX, SOCK_STREAM, 0);
	SHOW(bind(ends[0], &(struct sockaddr){ .sa_family = AF_UNIX }, sizeof(sa_family_t)) | listen(ends[0], 1));
	shut_down(in_accept);
}

/* The waiter still gets the byte, and afterwards the pipe has no reader. */
static void replaced_in_wait(void)
{
	int idle[2];

	signal(SIGPIPE, SIG_IGN);
	SHOW(pipe(idle));
	for (int way = 0; way < 4; way++) {
		SHOW(pipe(ends));
		if (way == 3) {
			int poller = epoll_create1(0);

			epoll_ctl(poller, EPOLL_CTL_ADD, ends[0], &(struct epoll_event){ .events = EPOLLIN });
			ends[0] = poller;
		}
		pthread_t thread = start(way == 3 ? in_epoll : in_read);

		if (way == 0)
			close(ends[0]);
		else if (way == 1)
			fclose(fdopen(ends[0], "r"));
		else
			dup2(idle[0], ends[0]);
		long written = write(ends[1], "x", 1);

		join(thread);
		SHOW(written);
		SHOW(write(ends[1], "x", 1));
	}
}

static void close_in_handler(int number)
{
	was_signalled = number;
	close(ends[0]);
}

static void closed_by_handler(void)
{
	SHOW(pipe(ends));
	signal(SIGALRM, close_in_handler);
	ualarm(300000, 0);
	in_read(NULL);
}

static void all_descriptors_closed(void)
{
	pthread_t thread = start(in_sem_wait);

	for (int fd = 3; fd < 1024; fd++)
		close(fd);
	syscall(SYS_close_range, 3, ~0U, 0);
	sem_post(&semaphore);
	join(thread);
}

static void any_number_is_free(void)
{
	int taken = 0;

	SHOW(pipe(ends));
	pthread_t thread = start(in_read);

	for (int fd = 100; fd < 1000; fd++) {
		taken += fcntl(fd, F_GETFD) >= 0;
		taken += dup2(ends[1], fd) != fd;
	}
	taken += write(ends[1], "x", 1) != 1;
	join(thread);
	SHOW(taken);
}

THREAD(idle)
{
	sem_wait(&semaphore);
	return NULL;
}

/* The test sets a soft limit of 1,024. */
static void thousand_threads(void)
{
	pthread_t thread;
	int opened = 0;

	for (int i = 0; i < 1000; i++)
		pthread_create(&thread, NULL, idle, NULL);
	sleep(1);
	while (opened < 900 && dup(0) >= 0)
		opened++;
	SHOW(opened);
	SHOW(getdtablesize());
}

/* The preload library does not see this child begin, and time must wait for it all the same. */
static void raw_child_among_many_threads(void)
{
	pthread_t thread;

	for (int i = 0; i < 150; i++)
		pthread_create(&thread, NULL, idle, NULL);
	usleep(1000);
	SHOW(pipe(ends));
	/* s390x takes the stack first. */
#ifdef __s390x__
	if (syscall(SYS_clone, 0, SIGCHLD, 0, 0, 0) == 0) {
#else
	if (syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0) == 0) {
#endif
		for (volatile int i = 0; i < 20000000; i++)
			continue;
		syscall(SYS_write, ends[1], "x", 1);
		syscall(SYS_exit, 0);
	}
	SHOW(poll(&(struct pollfd){ .fd = ends[0], .events = POLLIN }, 1, 60000));
}

static void select_with_table_size(void)
{
	int page = getpagesize();
	char *memory = mmap(NULL, 2 * page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	fd_set *last = (fd_set *)(memory + page) - 1;

	SHOW(pipe(ends) | mprotect(memory + page, page, PROT_NONE));
	FD_SET(ends[0], last);
	SHOW(select(65536, last, NULL, NULL, &(struct timeval){ .tv_usec = 1000 }));
}

static void shared_condition(void)
{
	struct {
		pthread_mutex_t mutex;
		pthread_cond_t changed;
		int count, timeouts;
	} *shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	pthread_mutexattr_t of_mutex;
	pthread_condattr_t of_condition;

	pthread_mutexattr_init(&of_mutex);
	pthread_mutexattr_setpshared(&of_mutex, PTHREAD_PROCESS_SHARED);
	pthread_mutex_init(&shared->mutex, &of_mutex);
	pthread_condattr_init(&of_condition);
	pthread_condattr_setpshared(&of_condition, PTHREAD_PROCESS_SHARED);
	pthread_cond_init(&shared->changed, &of_condition);
	int is_child = fork() == 0;

	pthread_mutex_lock(&shared->mutex);
	while (shared->count < 200) {
		if (shared->count % 2 == is_child) {
			usleep(5000);
			shared->count++;
			pthread_cond_signal(&shared->changed);
		} else {
			shared->timeouts += pthread_cond_timedwait(&shared->changed, &shared->mutex, &(struct timespec){ .tv_sec = time(NULL) + 60 }) != 0;
		}
	}
	pthread_mutex_unlock(&shared->mutex);
	if (is_child)
		_exit(0);
	wait(NULL);
	SHOW(shared->timeouts);
	pthread_mutex_lock(&shared->mutex);
	SHOW(pthread_cond_timedwait(&shared->changed, &shared->mutex, &(struct timespec){ .tv_sec = time(NULL) + 1 }));
}

THREAD(writer)
{
	SHOW(pthread_rwlock_wrlock(&lock));
	pthread_rwlock_unlock(&lock);
	return NULL;
}

THREAD(reader)
{
	SHOW(pthread_rwlock_tryrdlock(&lock));
	return SHOW(pthread_rwlock_rdlock(&lock));
}

static void writer_is_preferred(void)
{
	pthread_rwlock_rdlock(&lock);
	pthread_t first = start(writer), second = start(reader);

	pthread_rwlock_unlock(&lock);
	join(first);
	join(second);
}

THREAD(in_mutex_lock)
{
	pthread_setcanceltype(PTHREAD_CANCEL_ASYNCHRONOUS, NULL);
	return SHOW(pthread_mutex_lock(&mutex));
}

static void asynchronous_cancellation(void)
{
	pthread_mutex_lock(&mutex);
	pthread_t thread = start(in_mutex_lock);

	pthread_cancel(thread);
	join(thread);
}

static void note_signal(int number)
{
	was_signalled = number;
}

static void sent_abort_interrupts(void)
{
	sigaction(SIGABRT, &(struct sigaction){ .sa_handler = note_signal }, NULL);
	pthread_t thread = start(in_sem_wait);

	pthread_kill(thread, SIGABRT);
	join(thread);
}

THREAD(set_under_mutex)
{
	pthread_mutex_lock(&mutex);
	byte = 1;
	pthread_mutex_unlock(&mutex);
	return NULL;
}

static void polling_under_mutex(void)
{
	pthread_t thread;
	int seen = 0;

	pthread_create(&thread, NULL, set_under_mutex, NULL);
	while (!seen) {
		pthread_mutex_lock(&mutex);
		seen = byte;
		pthread_mutex_unlock(&mutex);
	}
	SHOW(seen);
}

THREAD(short_job)
{
	for (volatile int i = 0; i < 1000000; i++) {
	}
	return NULL;
}

static void run_short_threads(useconds_t pause)
{
	pthread_t thread;

	signal(SIGALRM, note_signal);
	ualarm(10000, 0);
	while (!was_signalled && clock() < 3 * CLOCKS_PER_SEC) {
		pthread_create(&thread, NULL, short_job, NULL);
		pthread_join(thread, NULL);
		if (pause > 0)
			usleep(pause);
	}
	SHOW(was_signalled);
}

static void short_threads(void)
{
	run_short_threads(0);
}

static void short_threads_and_sleeps(void)
{
	run_short_threads(1);
}

static FILE *slow_stream(void)
{
	return popen("for word in 1 2 3; do sleep 0.01; echo $word; done | cut -c1 | sort | sed p", "r");
}

static void stdio_waits(void)
{
	char text[4];

	SHOW(getc(slow_stream()));
	SHOW(fread(text, 1, sizeof text, slow_stream()));
}

static void record_lock(void)
{
	int fd = open("lock", O_RDWR | O_CREAT, 0600);
	struct flock whole = { .l_type = F_WRLCK };

	fcntl(fd, F_SETLK, &whole);
	if (fork() == 0) {
		SHOW(fcntl(fd, F_SETLKW, &whole));
		return;
	}
	usleep(300000);
	close(fd);
	wait(NULL);
}

int main(int argc, char **argv)
{
	sem_init(&semaphore, 0, 0);
#define CASE(name) if (argc == 2 && strcmp(argv[1], #name) == 0) name()
	CASE(shutdown_and_close);
	CASE(replaced_in_wait);
	CASE(closed_by_handler);
	CASE(all_descriptors_closed);
	CASE(any_number_is_free);
	CASE(thousand_threads);
	CASE(raw_child_among_many_threads);
	CASE(select_with_table_size);
	CASE(shared_condition);
	CASE(writer_is_preferred);
	CASE(asynchronous_cancellation);
	CASE(sent_abort_interrupts);
	CASE(polling_under_mutex);
	CASE(short_threads);
	CASE(short_threads_and_sleeps);
	CASE(stdio_waits);
	CASE(record_lock);
	if (argc == 2 && strcmp(argv[1], "fscanf") == 0)
		SHOW(fscanf(slow_stream(), "%c", &byte));
	return 0;
}
