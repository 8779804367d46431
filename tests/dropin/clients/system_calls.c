/* Uses established connections. Each use follows access(NAME) and ends with access(""), which mark it in a trace. */
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>
#include <corosync/cpg.h>
#include <corosync/votequorum.h>
#include "library.h"

#define BURST 100
#define MUST(call) ((call) == CS_OK ? (void)0 : exit(__LINE__))
#define COUNT(name, call) (mark(name), MUST(call), mark(""))

static int delivered, changes;

static void mark(const char *name)
{
	if (access(name, F_OK) == 0) {
		exit(__LINE__);
	}
}

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid,
		       void *message, size_t length)
{
	(void)handle, (void)group, (void)node, (void)pid, (void)message, (void)length;
	delivered++;
}

static void on_change(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members,
		      size_t member_count, const struct cpg_address *left, size_t left_count,
		      const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)group, (void)members, (void)member_count, (void)left, (void)left_count;
	(void)joined, (void)joined_count;
	changes++;
}

/* Corosync queues two events for each of these requests before it replies. */
static void cause_burst(votequorum_handle_t votequorum)
{
	for (int i = 0; i < BURST; i++) {
		MUST(votequorum_trackstart(votequorum, 0, CS_TRACK_CURRENT));
	}
}

int main(void)
{
	struct pollfd event = {.events = POLLIN};
	struct cpg_name group = {7, "counted"};
	struct iovec message = {"message", 7}, large = {(char[32768]){0}, 32768};
	struct votequorum_info info;
	votequorum_handle_t votequorum;
	cpg_handle_t cpg;
	cs_error_t result;

	name_library("cpg_initialize");
	MUST(votequorum_initialize(&votequorum, &(votequorum_callbacks_t){0}));
	MUST(cpg_initialize(&cpg, &(cpg_callbacks_t){on_message, on_change}));
	MUST(cpg_fd_get(cpg, &event.fd));
	while ((result = cpg_join(cpg, &group)) == CS_ERR_TRY_AGAIN) {
		usleep(1000);
	}
	MUST(result);
	while (changes == 0) {
		MUST(cpg_dispatch(cpg, CS_DISPATCH_ONE));
	}
	for (int round = 0; round < 20; round++) {
		COUNT("call", votequorum_getinfo(votequorum, 0, &info));

		COUNT("message", cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &message, 1));
		poll(&event, 1, -1);
		COUNT("one event", cpg_dispatch(cpg, CS_DISPATCH_ONE_NONBLOCKING));

		MUST(cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &message, 1));
		poll(&event, 1, -1);
		COUNT("all of one event", cpg_dispatch(cpg, CS_DISPATCH_ALL));

		MUST(cpg_dispatch(cpg, CS_DISPATCH_ALL));
		COUNT("no event", cpg_dispatch(cpg, CS_DISPATCH_ALL));

		MUST(cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &message, 1));
		poll(&event, 1, -1);
		COUNT("event after none", cpg_dispatch(cpg, CS_DISPATCH_ALL));
		COUNT("first dispatch without an event", cpg_dispatch(cpg, CS_DISPATCH_ALL));
	}
	cause_burst(votequorum);
	COUNT("200 events", votequorum_dispatch(votequorum, CS_DISPATCH_ALL));
	if (fork() == 0) {
		_exit(0);
	}
	wait(NULL);
	cause_burst(votequorum);
	COUNT("200 events after a fork", votequorum_dispatch(votequorum, CS_DISPATCH_ALL));

	/* Earlier messages make malloc grow its heap, which is not counted. */
	for (int i = 0; i < 2; i++) {
		MUST(cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &large, 1));
		MUST(cpg_dispatch(cpg, CS_DISPATCH_ONE));
	}
	MUST(cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &large, 1));
	poll(&event, 1, -1);
	COUNT("large message", cpg_dispatch(cpg, CS_DISPATCH_ONE_NONBLOCKING));

	COUNT("context", cpg_context_get(cpg, &(void *){NULL}));
	for (int i = 0; i < 2 * BURST; i++) {
		MUST(cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &message, 1));
	}
	for (int queued = 0; queued < 2 * BURST; ioctl(event.fd, FIONREAD, &queued)) {
		usleep(1000);
	}
	mark("200 messages, one by one");
	for (int i = 0; i < 2 * BURST; i++) {
		MUST(cpg_dispatch(cpg, CS_DISPATCH_ONE));
	}
	mark("");
	return delivered != 63 + 2 * BURST;
}
