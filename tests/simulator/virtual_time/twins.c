/*
 * twins WAY - wakes a thread that waits in one function of the C library, and exits with 1 if both
 * threads then run at once. Each function does the job of a better known one, without calling it.
 * "--list" prints the ways.
 */
#include <assert.h>
#include <fcntl.h>
#include <mqueue.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* A program that is compiled with _FORTIFY_SOURCE calls these. */
char *__fgets_chk(char *line, size_t capacity, int size, FILE *stream);
char *__fgets_unlocked_chk(char *line, size_t capacity, int size, FILE *stream);
/* Before glibc 2.28, getc was a macro for this. */
int _IO_getc(FILE *stream);

enum { WORK = 20000000 };

static int event, ends[2], file;
static mqd_t queue;
static char line[8];
static volatile long progress;

static void wait_eventfd_read(void) { assert(eventfd_read(event, &(eventfd_t){0}) == 0); }
static void wait_eventfd_write(void) { assert(eventfd_write(event, 1) == 0); }
static void wait_lockf64(void) { assert(lockf64(file, F_LOCK, 0) == 0); }
static void wait_mq_send(void) { assert(mq_send(queue, "", 0, 0) == 0); }
static void wait_getchar(void) { assert(getchar() == '\n'); }
static void wait_getchar_unlocked(void) { assert(getchar_unlocked() == '\n'); }
static void wait_getc_unlocked(void) { assert(getc_unlocked(stdin) == '\n'); }
static void wait_fgetc_unlocked(void) { assert(fgetc_unlocked(stdin) == '\n'); }
static void wait__IO_getc(void) { assert(_IO_getc(stdin) == '\n'); }
static void wait_fgets_unlocked(void) { assert(fgets_unlocked(line, sizeof line, stdin)); }
static void wait___fgets_chk(void) { assert(__fgets_chk(line, sizeof line, sizeof line, stdin)); }
static void wait___fgets_unlocked_chk(void) { assert(__fgets_unlocked_chk(line, sizeof line, sizeof line, stdin)); }

static void nothing(void) {}
static void post(void) { assert(eventfd_write(event, 1) == 0); }
static void fill_event(void) { assert(eventfd_write(event, (eventfd_t)-2) == 0); }
static void send_line(void) { assert(write(ends[1], "\n", 1) == 1); }
static void receive(void) { assert(mq_receive(queue, line, sizeof line, NULL) == 0); }

/* Unlike a lock of lockf, the lock of an open file also excludes this process. */
static void lock(void) { assert(fcntl(file, F_OFD_SETLK, &(struct flock){.l_type = F_WRLCK}) == 0); }
static void unlock(void) { assert(fcntl(file, F_OFD_SETLK, &(struct flock){.l_type = F_UNLCK}) == 0); }

static void fill_queue(void)
{
	char name[32];

	snprintf(name, sizeof name, "/twins-%d", getpid());
	queue = mq_open(name, O_RDWR | O_CREAT | O_EXCL, 0600, &(struct mq_attr){.mq_maxmsg = 1, .mq_msgsize = 1});
	assert(queue >= 0 && mq_unlink(name) == 0);
	wait_mq_send();
}

#define WAY(function, prepare, wake) {#function, prepare, wait_##function, wake}

static const struct way {
	const char *name;
	void (*prepare)(void), (*wait)(void), (*wake)(void);
} ways[] = {
	WAY(eventfd_read, nothing, post),
	WAY(eventfd_write, fill_event, wait_eventfd_read),
	WAY(lockf64, lock, unlock),
	WAY(mq_send, fill_queue, receive),
	WAY(getchar, nothing, send_line),
	WAY(getchar_unlocked, nothing, send_line),
	WAY(getc_unlocked, nothing, send_line),
	WAY(fgetc_unlocked, nothing, send_line),
	WAY(_IO_getc, nothing, send_line),
	WAY(fgets_unlocked, nothing, send_line),
	WAY(__fgets_chk, nothing, send_line),
	WAY(__fgets_unlocked_chk, nothing, send_line),
};

static void *wait_and_work(void *way)
{
	((const struct way *)way)->wait();
	while (progress < WORK) {
		progress++;
	}
	return NULL;
}

static int run_at_once(const struct way *way)
{
	pthread_t thread;
	long before;
	int has_overlapped;

	way->prepare();
	assert(pthread_create(&thread, NULL, wait_and_work, (void *)way) == 0);
	sleep(1);
	way->wake();
	before = progress;
	for (volatile long work = 0; work < WORK; work++) {
	}
	has_overlapped = progress != before;
	assert(pthread_join(thread, NULL) == 0);
	return has_overlapped;
}

int main(int argc, char **argv)
{
	assert(argc == 2 && pipe(ends) == 0 && dup2(ends[0], STDIN_FILENO) == STDIN_FILENO);
	event = eventfd(0, 0);
	file = fileno(tmpfile());
	for (size_t i = 0; i < sizeof ways / sizeof ways[0]; i++) {
		if (strcmp(argv[1], "--list") == 0) {
			puts(ways[i].name);
		} else if (strcmp(argv[1], ways[i].name) == 0) {
			return run_at_once(&ways[i]);
		}
	}
	return 0;
}
