/* player DIRECTORY NODE plays the threads that the file DIRECTORY/script gives to a node.
 *
 * Each line of the script is a call, such as `connect 192.0.2.2 7000`, or begins a thread with
 * `thread NAME NODE`. The thread `boot` runs first. The others begin with `at`, whose milliseconds
 * count from the time in DIRECTORY/epoch, and are left out if the node had no power then.
 *
 * Each call appends a line to DIRECTORY/calls: its thread and number, its result, the bytes that it
 * has moved, and when it began and ended. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_packet.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#define CHUNK 65536
/* Byte N of a stream has the value N % PERIOD. */
#define PERIOD 251

struct thread {
	char name[32], *calls[256];
	int count, fd, listener;
	long written, read, moved;
};

static unsigned char pattern[CHUNK + PERIOD];
static long epoch;
static int calls;

static long milliseconds(void)
{
	struct timespec now;
	clock_gettime(CLOCK_REALTIME, &now);
	return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void pause_for(long time)
{
	if (time > 0)
		nanosleep(&(struct timespec){time / 1000, time % 1000 * 1000000}, NULL);
}

static const char *outcome(long result)
{
	return result < 0 ? strerrorname_np(errno) : "ok";
}

static struct addrinfo *address(const char *host, const char *port)
{
	struct addrinfo *found, hints = {.ai_flags = AI_NUMERICHOST};
	if (getaddrinfo(host, port, &hints, &found) != 0)
		abort();
	return found;
}

static void start(void *(*body)(void *), void *argument)
{
	pthread_t id;
	if (pthread_create(&id, NULL, body, argument) != 0)
		abort();
	pthread_detach(id);
}

static const char *write_stream(struct thread *self, long size)
{
	while (self->moved < size) {
		long part = size - self->moved < CHUNK ? size - self->moved : CHUNK;
		long sent = write(self->fd, pattern + self->written % PERIOD, part);
		if (sent < 0)
			return outcome(sent);
		self->moved += sent;
		self->written += sent;
		/* The timeout has ended the call, or an error that the next call would take. */
		if (sent < part)
			return "short";
	}
	return "ok";
}

static const char *read_stream(struct thread *self, long size)
{
	unsigned char data[CHUNK];
	while (self->moved < size) {
		long got = read(self->fd, data, size - self->moved < CHUNK ? size - self->moved : CHUNK);
		if (got <= 0)
			return got < 0 ? outcome(got) : "closed";
		if (memcmp(data, pattern + self->read % PERIOD, got) != 0)
			return "garbled";
		self->moved += got;
		self->read += got;
	}
	return "ok";
}

static void *echo(void *connection)
{
	int fd = (long)connection;
	char data[CHUNK];
	for (long got; (got = read(fd, data, sizeof data)) > 0 && write(fd, data, got) == got;)
		;
	close(fd);
	return NULL;
}

/* Answers each datagram from the address that it was sent to. */
static void echo_datagrams(int fd)
{
	char data[CHUNK], control[64];
	setsockopt(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, &(int){1}, sizeof(int));
	for (;;) {
		struct sockaddr_in6 peer;
		struct iovec part = {data, sizeof data};
		struct msghdr message = {&peer, sizeof peer, &part, 1, control, sizeof control, 0};
		long got = recvmsg(fd, &message, 0);
		if (got < 0)
			continue;
		part.iov_len = got;
		((struct in6_pktinfo *)CMSG_DATA(CMSG_FIRSTHDR(&message)))->ipi6_ifindex = 0;
		sendmsg(fd, &message, 0);
	}
}

/* Sends to both addresses of the other nodes all the time, as corosync does. */
static void *beat(void *node)
{
	struct addrinfo *own = address("::", "5405"), *peers[6];
	int fd = socket(AF_INET6, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), count = 0;
	bind(fd, own->ai_addr, own->ai_addrlen);
	for (int at = 0; at < 6; at++) {
		char host[32];
		sprintf(host, at < 3 ? "::ffff:192.0.2.%d" : "2001:db8::%d", at % 3 + 1);
		if (at % 3 + 1 != (long)node)
			peers[count++] = address(host, "5405");
	}
	for (;; pause_for(250))
		for (int at = 0; at < count; at++)
			sendto(fd, "", 1, 0, peers[at]->ai_addr, peers[at]->ai_addrlen);
	return NULL;
}

/* Sends a gratuitous ARP request, or an unsolicited neighbour advertisement. */
static long announce(const char *host)
{
	int index = if_nametoindex("eth0"), is_ipv6 = strchr(host, ':') != NULL;
	int fd = is_ipv6 ? socket(AF_INET6, SOCK_RAW, IPPROTO_ICMPV6) : socket(AF_PACKET, SOCK_DGRAM, 0);
	struct ifreq own = {.ifr_name = "eth0"};
	long result;
	ioctl(fd, SIOCGIFHWADDR, &own);
	if (is_ipv6) {
		unsigned char advert[32] = {136, [4] = 0x20, [24] = 2, 1};
		struct sockaddr_in6 all = {AF_INET6, .sin6_addr.s6_addr = {0xff, 2, [15] = 1}, .sin6_scope_id = index};
		inet_pton(AF_INET6, host, advert + 8);
		memcpy(advert + 26, own.ifr_hwaddr.sa_data, 6);
		setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, &(int){255}, sizeof(int));
		result = sendto(fd, advert, sizeof advert, 0, (void *)&all, sizeof all);
	} else {
		unsigned char request[28] = {0, 1, 8, 0, 6, 4, 0, 1};
		struct sockaddr_ll all = {AF_PACKET, htons(0x806), index, .sll_halen = 6};
		memset(all.sll_addr, 0xff, 6);
		memcpy(request + 8, own.ifr_hwaddr.sa_data, 6);
		inet_pton(AF_INET, host, request + 14);
		inet_pton(AF_INET, host, request + 24);
		result = sendto(fd, request, sizeof request, 0, (void *)&all, sizeof all);
	}
	close(fd);
	return result;
}

/* Returns the time for which eth0 trusts a neighbour, which the kernel has drawn at random. */
static long reachable_time(int family)
{
	static char answer[CHUNK];
	struct { struct nlmsghdr header; struct ndtmsg body; } request = {
		{sizeof request, RTM_GETNEIGHTBL, NLM_F_REQUEST | NLM_F_DUMP, 0, 0}, {.ndtm_family = family}};
	int fd = socket(AF_NETLINK, SOCK_RAW, NETLINK_ROUTE);
	send(fd, &request, sizeof request, 0);
	long size = recv(fd, answer, sizeof answer, 0);
	close(fd);
	/* The attributes of an interface begin with its index. */
	struct { struct rtattr header; int index; } first = {{8, NDTPA_IFINDEX}, if_nametoindex("eth0")};
	struct rtattr *attribute = memmem(answer, size, &first, sizeof first);
	while (attribute->rta_type != NDTPA_REACHABLE_TIME)
		attribute = RTA_NEXT(attribute, size);
	memcpy(&size, RTA_DATA(attribute), sizeof size);
	return size;
}

/* Lets the kernel draw that time again, until it is near this percentage of the mean. */
static void draw_reachable_time(int family, long percent)
{
	char path[80], mean[16] = "";
	sprintf(path, "/proc/sys/net/ipv%d/neigh/eth0/base_reachable_time_ms", family == AF_INET ? 4 : 6);
	int fd = open(path, O_RDWR);
	long length = pread(fd, mean, sizeof mean - 1, 0);
	while (labs(reachable_time(family) * 100 / atol(mean) - percent) > 2 && pwrite(fd, mean, length, 0) > 0)
		;
	close(fd);
}

static const char *call(struct thread *self, const char *line)
{
	char verb[16], first[64] = "", second[16] = "", third[16] = "";
	sscanf(line, "%15s %63s %15s %15s", verb, first, second, third);
	long number = atol(first);
#define IS(name) (strcmp(verb, name) == 0)
	if (IS("at") || IS("sleep")) {
		pause_for(IS("at") ? epoch + number - milliseconds() : number);
	} else if (IS("sh")) {
		return system(line + strlen("sh ")) == 0 ? "ok" : "failed";
	} else if (IS("announce")) {
		return outcome(announce(first));
	} else if (IS("reachable")) {
		draw_reachable_time(AF_INET, number);
		draw_reachable_time(AF_INET6, number);
	} else if (IS("tcp") || IS("udp")) {
		self->written = self->read = 0;
		self->fd = socket(number == 4 ? AF_INET : AF_INET6, (IS("tcp") ? SOCK_STREAM : SOCK_DGRAM) | SOCK_CLOEXEC, 0);
		return outcome(self->fd);
	} else if (IS("set")) {
		return outcome(setsockopt(self->fd, number, atoi(second), &(int){atoi(third)}, sizeof(int)));
	} else if (IS("timeout")) {
		struct timeval time = {number / 1000, number % 1000 * 1000};
		setsockopt(self->fd, SOL_SOCKET, SO_RCVTIMEO, &time, sizeof time);
		return outcome(setsockopt(self->fd, SOL_SOCKET, SO_SNDTIMEO, &time, sizeof time));
	} else if (IS("bind") || IS("connect")) {
		struct addrinfo *end = address(first, second);
		return outcome((IS("bind") ? bind : connect)(self->fd, end->ai_addr, end->ai_addrlen));
	} else if (IS("listen")) {
		return outcome(listen(self->listener = self->fd, number));
	} else if (IS("accept")) {
		return outcome(self->fd = accept4(self->listener, NULL, NULL, SOCK_CLOEXEC));
	} else if (IS("write")) {
		return write_stream(self, number);
	} else if (IS("read")) {
		return read_stream(self, number);
	} else if (IS("send")) {
		return outcome(send(self->fd, pattern, number, 0));
	} else if (IS("receive")) {
		char data[CHUNK];
		long got = recv(self->fd, data, sizeof data, 0);
		self->moved = got < 0 ? 0 : got;
		return memcmp(data, pattern, self->moved) != 0 ? "garbled" : outcome(got);
	} else if (IS("shutdown")) {
		return outcome(shutdown(self->fd, SHUT_WR));
	} else if (IS("close")) {
		return outcome(close(self->fd));
	} else if (IS("serve")) {
		for (long fd; (fd = accept4(self->listener, NULL, NULL, SOCK_CLOEXEC)) >= 0;)
			start(echo, (void *)fd);
	} else if (IS("serve_datagrams")) {
		echo_datagrams(self->fd);
	} else if (IS("beat")) {
		start(beat, (void *)number);
	} else {
		abort();
	}
	return "ok";
}

static void *play(void *argument)
{
	struct thread *self = argument;
	for (int number = 0; number < self->count; number++) {
		long began = milliseconds() - epoch;
		self->moved = 0;
		const char *line = self->calls[number], *result = call(self, line);
		dprintf(calls, "%s %d %s %ld %ld %ld\n", self->name, number, result, self->moved, began, milliseconds() - epoch);
		/* A program gives up a socket that has not connected. */
		if (strncmp(line, "connect", strlen("connect")) == 0 && strcmp(result, "ok") != 0) {
			close(self->fd);
			break;
		}
	}
	return NULL;
}

int main(int count, char **arguments)
{
	static struct thread threads[512];
	struct thread *last = NULL;
	int used = 0;
	if (count != 3 || chdir(arguments[1]) != 0)
		return 2;
	signal(SIGPIPE, SIG_IGN);
	for (size_t at = 0; at < sizeof pattern; at++)
		pattern[at] = at % PERIOD;
	calls = open("calls", O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0666);

	FILE *file = fopen("script", "re");
	for (char line[1024], name[32], node[16]; fgets(line, sizeof line, file);) {
		if (sscanf(line, "thread %31s %15s", name, node) == 2) {
			last = strcmp(node, arguments[2]) == 0 ? &threads[used++] : NULL;
			if (last)
				strcpy(last->name, name);
		} else if (last) {
			last->calls[last->count++] = strdup(line);
		}
	}
	for (int at = 0; at < used; at++)
		if (strncmp(threads[at].name, "boot", strlen("boot")) == 0)
			play(&threads[at]);
	while (!(file = fopen("epoch", "re")))
		pause_for(100);
	if (fscanf(file, "%ld", &epoch) != 1)
		return 2;
	for (int at = 0; at < used; at++) {
		long begin;
		/* Servers begin at 0, and do so after each boot. */
		if (threads[at].count > 0 && sscanf(threads[at].calls[0], "at %ld", &begin) == 1 && (begin == 0 || epoch + begin > milliseconds()))
			start(play, &threads[at]);
	}
	for (;;)
		pause();
}
