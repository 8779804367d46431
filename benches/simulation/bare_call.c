/*
 * Prints the median nanoseconds of a call that consists only of the system calls which Quorate's library and a
 * simulated node make for one request. Both sides spin, and neither looks at the bytes.
 */
#include <linux/futex.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { CALLS = 20000, PAGE = 4096, REQUEST = 32, REPLY = 328, FIRST_READ = 512 };

struct ring {
	int header, data;
	uint32_t *count;
};

static struct ring requests, replies;
static char bytes[FIRST_READ];

static long checked(long result)
{
	if (result < 0) {
		perror("bare_call");
		exit(1);
	}
	return result;
}

static struct ring new_ring(void)
{
	struct ring ring = { .header = memfd_create("header", 0), .data = memfd_create("data", 0) };

	checked(ftruncate(ring.header, PAGE));
	checked(ftruncate(ring.data, PAGE));
	ring.count = mmap(NULL, PAGE, PROT_READ | PROT_WRITE, MAP_SHARED, ring.header, 0);
	return ring;
}

static uint32_t count(struct ring ring)
{
	uint32_t word;

	checked(pread(ring.header, &word, sizeof word, 0));
	return word;
}

static void add(struct ring ring, int delta)
{
	checked(syscall(SYS_futex, ring.count, FUTEX_WAKE_OP, 1, 0, ring.count, FUTEX_OP(FUTEX_OP_ADD, delta, 0, 0)));
}

static void serve(int socket)
{
	struct epoll_event event = { .events = EPOLLIN };
	int poller = epoll_create1(0);

	checked(epoll_ctl(poller, EPOLL_CTL_ADD, socket, &event));
	for (;;) {
		while (epoll_wait(poller, &event, 1, 0) == 0) {
		}
		if (recv(socket, bytes, sizeof bytes, 0) <= 0)
			return;
		count(requests);
		checked(pread(requests.data, bytes, FIRST_READ, 0));
		checked(pwrite(replies.data, bytes, REPLY, 0));
		add(replies, 1);
	}
}

static void call(int socket)
{
	sigset_t all, before;

	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, &before);
	count(requests); /* flow control */
	checked(pwrite(requests.data, bytes, REQUEST, 0));
	add(requests, 1);
	checked(send(socket, bytes, 1, 0));
	while (count(replies) == 0) {
	}
	add(replies, -1);
	checked(pread(replies.data, bytes, FIRST_READ, 0));
	checked(pwrite(replies.header, bytes, 4, 4)); /* the read index */
	sigprocmask(SIG_SETMASK, &before, NULL);
}

static double now(void)
{
	struct timespec time;

	clock_gettime(CLOCK_MONOTONIC, &time);
	return time.tv_sec * 1e9 + time.tv_nsec;
}

static int ascending(const void *left, const void *right)
{
	double difference = *(const double *)left - *(const double *)right;

	return (difference > 0) - (difference < 0);
}

int main(void)
{
	static double times[CALLS];
	int sockets[2];

	requests = new_ring();
	replies = new_ring();
	checked(socketpair(AF_UNIX, SOCK_STREAM, 0, sockets));
	if (checked(fork()) == 0) {
		close(sockets[0]);
		serve(sockets[1]);
		return 0;
	}
	for (int i = 0; i < CALLS; i++) {
		double start = now();

		call(sockets[0]);
		times[i] = now() - start;
	}
	close(sockets[0]);
	wait(NULL);
	qsort(times, CALLS, sizeof *times, ascending);
	printf("%f\n", times[CALLS / 2]);
	return 0;
}
