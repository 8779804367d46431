/* Waits for a socket with a timeout; see waits.h. */
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "waits.h"

#define TIMES_OUT(call) CHECK((call) == -1 && errno == EAGAIN)

static int ends[2];
static char bytes[4 << 20];
static struct iovec part = { bytes, 1000 };
static struct msghdr message = { .msg_iov = &part, .msg_iovlen = 1 };

static int timed(int fd, int option, int seconds)
{
	CHECK(setsockopt(fd, SOL_SOCKET, option, &(struct timeval) { seconds, 0 }, sizeof(struct timeval)) == 0);
	return fd;
}

static int pair(int type, int option, int seconds)
{
	CHECK(socketpair(AF_UNIX, type, 0, ends) == 0);
	return timed(ends[0], option, seconds);
}

static int empty(void) { return pair(SOCK_STREAM, SO_RCVTIMEO, SECONDS); }

static int full(int type)
{
	int fd = pair(type, SO_SNDTIMEO, SECONDS);

	while (send(fd, bytes, 1000, MSG_DONTWAIT) > 0)
		;
	return fd;
}

/* A socket with a name that the kernel has chosen. */
static int named(int type, struct sockaddr_un *address, socklen_t *len)
{
	int fd = socket(AF_UNIX, type, 0);

	address->sun_family = AF_UNIX;
	*len = sizeof *address;
	CHECK(bind(fd, (struct sockaddr *)address, sizeof(sa_family_t)) == 0);
	CHECK(getsockname(fd, (struct sockaddr *)address, len) == 0);
	return fd;
}

/* Returns true in a new process, after the time. */
static int later(int seconds)
{
	return fork() == 0 && sleep(seconds) == 0;
}

static void wait_read(void) { TIMES_OUT(read(empty(), bytes, 1)); }
static void wait_readv(void) { TIMES_OUT(readv(empty(), &part, 1)); }
static void wait_recv(void) { TIMES_OUT(recv(empty(), bytes, 1, MSG_PEEK)); }
static void wait_recvmsg(void) { TIMES_OUT(recvmsg(empty(), &message, 0)); }
static void wait_write(void) { TIMES_OUT(write(full(SOCK_STREAM), bytes, 1000)); }
static void wait_writev(void) { TIMES_OUT(writev(full(SOCK_DGRAM), &part, 1)); }
static void wait_send(void) { TIMES_OUT(send(full(SOCK_SEQPACKET), bytes, 1000, 0)); }
static void wait_sendmsg(void) { TIMES_OUT(sendmsg(full(SOCK_STREAM), &message, 0)); }
static void wait_sendmmsg(void) { TIMES_OUT(sendmmsg(full(SOCK_DGRAM), &(struct mmsghdr) { message, 0 }, 1, 0)); }

static void wait_nonblocking(void)
{
	int fd = empty();

	TIMES_OUT(recv(fd, bytes, 1, MSG_DONTWAIT));
	CHECK(read(fd, bytes, 0) == 0 && fcntl(fd, F_SETFL, O_NONBLOCK) == 0);
	TIMES_OUT(read(fd, bytes, 1));
	sleep(SECONDS);
}

static void wait_recvmmsg(void)
{
	struct mmsghdr messages[] = { { message, 0 }, { message, 0 }, { message, 0 } };
	int fd = pair(SOCK_DGRAM, SO_RCVTIMEO, SECONDS);

	CHECK(write(ends[1], "a", 1) == 1 && recvmmsg(fd, messages, 3, MSG_WAITFORONE, NULL) == 1);
	CHECK(write(ends[1], "bc", 2) == 2 && recvmmsg(fd, messages, 3, 0, NULL) == 1 && messages[0].msg_len == 2);
}

/* Its own timeout counts only when a message arrives. */
static void wait_recvmmsg_timeout(void)
{
	struct mmsghdr messages[] = { { message, 0 }, { message, 0 } };
	int fd = pair(SOCK_DGRAM, SO_RCVTIMEO, 0);
	struct timespec timeout = { 0, 1000 };

	if (later(SECONDS))
		_exit(write(ends[1], "a", 1));
	CHECK(recvmmsg(fd, messages, 2, 0, &timeout) == 1 && ns_of(timeout) == 0);
}

static void wait_recvfrom_in_time(void)
{
	struct sockaddr_un own, peer, from;
	socklen_t own_len, peer_len, len = sizeof from;
	int fd = timed(named(SOCK_DGRAM, &own, &own_len), SO_RCVTIMEO, 100), other = named(SOCK_DGRAM, &peer, &peer_len);

	if (later(SECONDS))
		_exit(sendto(timed(other, SO_SNDTIMEO, 100), "abc", 3, 0, (struct sockaddr *)&own, own_len));
	CHECK(recvfrom(fd, bytes, 10, 0, (struct sockaddr *)&from, &len) == 3);
	CHECK(len == peer_len && memcmp(&from, &peer, len) == 0);
}

/* The sender polls as writable, although the receiver is full. */
static void wait_sendto_unconnected(void)
{
	struct sockaddr_un address;
	socklen_t len;
	int fd = timed(socket(AF_UNIX, SOCK_DGRAM, 0), SO_SNDTIMEO, SECONDS);

	named(SOCK_DGRAM, &address, &len);
	while (sendto(fd, "a", 1, 0, (struct sockaddr *)&address, len) == 1)
		;
	CHECK(errno == EAGAIN);
}

static void wait_waitall_in_part(void)
{
	int fd = empty();

	CHECK(write(ends[1], "abc", 3) == 3 && recv(fd, bytes, 10, MSG_WAITALL) == 3);
}

static void wait_write_in_part(void)
{
	ssize_t sent = write(pair(SOCK_STREAM, SO_SNDTIMEO, SECONDS), bytes, sizeof bytes);

	CHECK(sent > 0 && sent < (ssize_t)sizeof bytes);
}

/* More than fits into the socket's buffer, to a late reader. */
static void wait_writev_in_time(void)
{
	struct iovec parts[] = { { bytes, 1 << 20 }, { NULL, 0 }, { bytes + (1 << 20), sizeof bytes - (1 << 20) } };
	int fd = pair(SOCK_STREAM, SO_SNDTIMEO, 100), status;
	static char copy[sizeof bytes];

	for (size_t i = 0; i < sizeof bytes; i++)
		bytes[i] = i % 251;
	if (later(SECONDS)) {
		CHECK(recv(timed(ends[1], SO_RCVTIMEO, 100), copy, sizeof copy, MSG_WAITALL) == sizeof copy);
		_exit(memcmp(copy, bytes, sizeof bytes) != 0);
	}
	CHECK(writev(fd, parts, 3) == sizeof bytes && wait(&status) > 0 && status == 0);
}

static void wait_accept(void)
{
	struct sockaddr_un address;
	socklen_t len;
	int fd = timed(named(SOCK_STREAM, &address, &len), SO_RCVTIMEO, SECONDS);

	CHECK(accept(fd, NULL, NULL) == -1 && errno == EINVAL);
	CHECK(listen(fd, 1) == 0 && connect(socket(AF_UNIX, SOCK_STREAM, 0), (struct sockaddr *)&address, len) == 0);
	CHECK(accept(fd, NULL, NULL) >= 0);
	TIMES_OUT(accept4(fd, NULL, NULL, 0));
}

/* The C library reads for the stream, and the new program does not know that the socket has a timeout. */
static void wait_real_stream(void) { CHECK(fgetc(fdopen(empty(), "r")) == EOF && errno == EAGAIN); }

static void wait_real_inherited(void)
{
	CHECK(dup2(empty(), 0) == 0);
	execl("/proc/self/exe", "sockets", "real_standard_input", NULL);
}

static void wait_real_standard_input(void) { TIMES_OUT(readv(0, &part, 1)); }

static const struct wait waits[] = {
	WAIT(read), WAIT(readv), WAIT(recv), WAIT(recvmsg), WAIT(write), WAIT(writev), WAIT(send), WAIT(sendmsg),
	WAIT(sendmmsg), WAIT(nonblocking), WAIT(recvmmsg), WAIT(recvmmsg_timeout), WAIT(recvfrom_in_time),
	WAIT(sendto_unconnected), WAIT(waitall_in_part), WAIT(write_in_part), WAIT(writev_in_time), WAIT(accept),
	WAIT(real_stream), WAIT(real_inherited), WAIT(real_standard_input), { 0 },
};

int main(int argc, char **argv)
{
	return run_wait(argc == 2 ? argv[1] : "", waits);
}
