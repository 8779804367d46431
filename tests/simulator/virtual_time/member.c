/*
 * member MODE - a daemon on libcpg and libquorum that prints what it receives, with its node and the date.
 *
 *   heartbeat  multicasts once a second
 *   echo       multicasts whenever it has received its own message
 *   spin       multicasts at each change of the group, and retries without a pause
 *   rejoin     connects and joins again at the start, and retries without a pause
 *   burst      multicasts more at the start than its socket, its ring and corosync's queue take, without a pause
 */
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include <corosync/cpg.h>
#include <corosync/quorum.h>

static struct cpg_name group = {1, "g"};
static const char *mode;
static unsigned int self;

static long long now_us(void)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	return now.tv_sec * 1000000LL + now.tv_nsec / 1000;
}

static void say(const char *what, unsigned int number)
{
	printf("%lld node %u: %s %u\n", now_us(), self, what, number);
	fflush(stdout);
}

static int is(const char *name)
{
	return strcmp(mode, name) == 0;
}

static cs_error_t multicast(cpg_handle_t cpg, size_t size)
{
	static char bytes[100000];
	struct iovec message = {bytes, size};

	return cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &message, 1);
}

static void insist(cpg_handle_t cpg, size_t size)
{
	while (multicast(cpg, size) == CS_ERR_TRY_AGAIN) {
	}
}

static void on_message(cpg_handle_t cpg, const struct cpg_name *name, uint32_t node, uint32_t pid,
		       void *bytes, size_t size)
{
	(void)name, (void)pid, (void)bytes, (void)size;
	if (!is("echo")) {
		say("message from", node);
	} else if (node == self) {
		multicast(cpg, 1);
	}
}

static void on_group(cpg_handle_t cpg, const struct cpg_name *name, const struct cpg_address *members,
		     size_t count, const struct cpg_address *left, size_t left_count,
		     const struct cpg_address *joined, size_t joined_count)
{
	(void)name, (void)members, (void)left, (void)left_count, (void)joined, (void)joined_count;
	say("group of", (unsigned int)count);
	if (is("echo") || is("spin")) {
		insist(cpg, 1);
	}
}

static void on_quorum(quorum_handle_t quorum, uint32_t quorate, uint64_t ring, uint32_t count,
		      uint32_t *nodes)
{
	(void)quorum, (void)quorate, (void)ring, (void)nodes;
	say("ring of", count);
}

static cs_error_t join(cpg_handle_t cpg)
{
	cs_error_t error;

	do {
		error = cpg_join(cpg, &group);
	} while (error == CS_ERR_TRY_AGAIN || error == CS_ERR_BUSY);
	return error;
}

/* Returns when corosync has ended. */
static void serve(cpg_handle_t cpg, quorum_handle_t quorum)
{
	struct pollfd fds[2] = {{.events = POLLIN}, {.events = POLLIN}};
	long long beat = now_us() + 1000000;

	cpg_fd_get(cpg, &fds[0].fd);
	quorum_fd_get(quorum, &fds[1].fd);
	for (;;) {
		int timeout = is("heartbeat") ? (int)((beat - now_us() + 999) / 1000) : -1;

		if (poll(fds, 2, timeout) == 2) {
			say("together", 2);
		}
		if ((fds[0].revents && cpg_dispatch(cpg, CS_DISPATCH_ALL) != CS_OK) ||
		    (fds[1].revents && quorum_dispatch(quorum, CS_DISPATCH_ALL) != CS_OK)) {
			return;
		}
		if (is("heartbeat") && now_us() >= beat) {
			beat = now_us() + 1000000;
			say("beat", multicast(cpg, 1));
		}
	}
}

int main(int argc, char **argv)
{
	cpg_callbacks_t cpg_callbacks = {on_message, on_group};
	quorum_callbacks_t quorum_callbacks = {on_quorum};

	mode = argc == 2 ? argv[1] : "";
	for (;;) {
		cpg_handle_t cpg = 0;
		quorum_handle_t quorum = 0;
		uint32_t type;

		if (quorum_initialize(&quorum, &quorum_callbacks, &type) == CS_OK &&
		    quorum_trackstart(quorum, CS_TRACK_CHANGES) == CS_OK &&
		    cpg_initialize(&cpg, &cpg_callbacks) == CS_OK && cpg_local_get(cpg, &self) == CS_OK &&
		    join(cpg) == CS_OK) {
			if (is("rejoin")) {
				cpg_handle_t other;

				cpg_finalize(cpg);
				cpg_initialize(&other, &cpg_callbacks);
				cpg = other;
				say("joined again:", join(cpg));
			}
			for (int i = 0; is("burst") && i < 400; i++) {
				insist(cpg, i < 350 ? 1 : 100000);
			}
			serve(cpg, quorum);
			say("lost corosync", 0);
		}
		cpg_finalize(cpg);
		quorum_finalize(quorum);
		poll(NULL, 0, 300);
	}
}
