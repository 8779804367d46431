/*
 * Multicasts numbered messages, at most WINDOW of them undelivered, and prints for each view of the group the
 * number of delivered messages and a checksum of their order. Messages of one sender must arrive in
 * order, without gaps while the sender is a member.
 *
 * When the group has had all MEMBERS for the WHOLE-th time, the member with the lowest node id multicasts
 * SENT more messages; all members leave when the last of them is delivered.
 * Usage: cpg_stream MEMBERS WHOLE SENT BYTES WINDOW
 */
#include <poll.h>
#include "cpg_common.h"

struct content {
	uint32_t number;
	uint32_t last;
};

static unsigned int size, whole_for;
static unsigned int wholes, bytes, window;
static uint32_t sent, delivered_own, is_last_sender;
static uint32_t next_of[CPG_MEMBERS_MAX];
static int ended, faults;

static char view[512];
static uint32_t messages, order;

static void end_view(void)
{
	if (view[0] != '\0') {
		printf("view %s messages=%u order=%u\n", view, messages, order);
	}
	messages = order = 0;
}

static void changed(cpg_handle_t handle, const struct cpg_name *group,
		    const struct cpg_address *members, size_t member_count,
		    const struct cpg_address *left, size_t left_count,
		    const struct cpg_address *joined, size_t joined_count)
{
	size_t at = 0;

	(void)handle, (void)group, (void)left, (void)left_count;
	/* Others are leaving. */
	if (ended) {
		return;
	}
	end_view();
	for (size_t i = 0; i < member_count; i++) {
		at += (size_t)sprintf(view + at, "%s%u", i > 0 ? "," : "", members[i].nodeid);
	}
	/* Earlier messages of a new member are not delivered here. */
	for (size_t i = 0; i < joined_count; i++) {
		if (joined[i].nodeid != local) {
			next_of[joined[i].nodeid] = UINT32_MAX;
		}
	}
	if (member_count != size) {
		return;
	}
	if (++wholes == 1) {
		printf("all here\n");
	}
	is_last_sender = wholes >= whole_for && members[0].nodeid == local;
}

static void delivered(cpg_handle_t handle, const struct cpg_name *group, uint32_t node,
		      uint32_t pid, void *message, size_t length)
{
	struct content content;

	(void)handle, (void)group, (void)pid;
	if (ended) {
		return;
	}
	memcpy(&content, message, sizeof(content));
	if (length != bytes || (next_of[node] != UINT32_MAX && next_of[node] != content.number)) {
		printf("from %u: %zu bytes, number %u instead of %u\n", node, length,
		       content.number, next_of[node]);
		faults++;
	}
	next_of[node] = content.number + 1;
	messages++;
	order = order * 1000003 + node * 65537 + content.number;
	delivered_own += node == local;
	ended |= (int)content.last;
}

int main(int count, char *arguments[])
{
	cpg_callbacks_t callbacks = { delivered, changed };
	struct cpg_name group = named("stream");
	struct pollfd entry = { .events = POLLIN };
	uint32_t after_whole = 0;
	cpg_handle_t handle;
	char *message;

	begin();
	if (count != 6) {
		return 2;
	}
	size = (unsigned int)atoi(arguments[1]);
	whole_for = (unsigned int)atoi(arguments[2]);
	bytes = (unsigned int)atoi(arguments[4]);
	window = (unsigned int)atoi(arguments[5]);
	message = calloc(1, bytes);
	if (cpg_initialize(&handle, &callbacks) != CS_OK || cpg_local_get(handle, &local) != CS_OK ||
	    cpg_fd_get(handle, &entry.fd) != CS_OK || join(handle, &group) != CS_OK) {
		printf("not joined\n");
		return 1;
	}
	while (!ended) {
		struct iovec part = { .iov_base = message, .iov_len = bytes };
		struct content content = { .number = sent };
		cs_error_t result = CS_OK;
		int timeout = -1;

		if (wholes > 0 && sent - delivered_own < window) {
			after_whole += is_last_sender;
			content.last = after_whole == (uint32_t)atoi(arguments[3]);
			memcpy(message, &content, sizeof(content));
			result = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1);
			sent += result == CS_OK;
			after_whole -= result != CS_OK ? is_last_sender : 0;
			timeout = result != CS_OK;
			if (result == CS_OK && sent - delivered_own < window) {
				timeout = 0;
			}
			if (result != CS_OK && result != CS_ERR_TRY_AGAIN) {
				printf("mcast = %s\n", cs_error_name(result));
				return 1;
			}
		}
		/* Until an event arrives or the next message is due. */
		poll(&entry, 1, timeout);
		if (cpg_dispatch(handle, CS_DISPATCH_ALL) != CS_OK) {
			printf("the end of corosync\n");
			return 1;
		}
	}
	end_view();
	printf("ended, %d faults\n", faults);
	return 0;
}
