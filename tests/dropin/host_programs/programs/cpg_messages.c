/*
 * libcpg with a daemon that sends unusual messages, or accepts requests late.
 * Usage: cpg_messages dispatch | list | multicast | zero-copy
 */
#include "cs_error.h"
#include "rounds.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <corosync/cpg.h>

enum { PID = 7, LARGE = 3000000 };

/* The daemon numbers the nodes from 1. */
static size_t right(const struct cpg_address *list, size_t count)
{
	size_t found = 0;

	for (size_t i = 0; i < count; i++) {
		found += list[i].nodeid == i + 1 && list[i].pid == PID;
	}
	return found;
}

static void on_change(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members,
		      size_t count, const struct cpg_address *left, size_t left_count,
		      const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)group;
	printf("%zu of %zu members, ", right(members, count), count);
	printf("%zu of %zu left, ", right(left, left_count), left_count);
	printf("%zu of %zu joined\n", right(joined, joined_count), joined_count);
}

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid,
		       void *message, size_t len)
{
	(void)handle, (void)group, (void)node, (void)pid;
	printf("%zu bytes: %.4s\n", len, (char *)message);
}

static void list(cpg_handle_t handle, struct cpg_name *group)
{
	static struct cpg_address members[1024];
	int count = -1;

	printf("%s ", cs_error_name(cpg_membership_get(handle, group, members, &count)));
	printf("%d members, ", count);
	printf("%s written behind the list\n", members[CPG_MEMBERS_MAX].nodeid == 0 ? "nothing" : "more");
}

static void multicast(cpg_handle_t handle)
{
	static char message[LARGE];
	struct iovec part = {message, LARGE};

	printf("%s\n", cs_error_name(cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1)));
}

/* The original sends this size whole, and ours in two fragments. */
static void multicast_zero_copy(cpg_handle_t handle)
{
	size_t bytes = 1024 * 1024;
	void *message;

	if (cpg_zcb_alloc(handle, bytes, &message) == CS_OK) {
		memset(message, 0, bytes);
		printf("%s\n", cs_error_name(cpg_zcb_mcast_joined(handle, CPG_TYPE_AGREED, message, bytes)));
	}
}

int main(int count, char **arguments)
{
	cpg_callbacks_t callbacks = {on_message, on_change};
	struct cpg_name group = {5, "group"};
	cpg_handle_t handle;

	alarm(time_limit());
	setvbuf(stdout, NULL, _IOLBF, 0);
	if (count != 2 || cpg_initialize(&handle, &callbacks) != CS_OK || cpg_join(handle, &group) != CS_OK) {
		return 1;
	}
	if (strcmp(arguments[1], "dispatch") == 0) {
		printf("%s\n", cs_error_name(cpg_dispatch(handle, CS_DISPATCH_ALL)));
	} else if (strcmp(arguments[1], "list") == 0) {
		list(handle, &group);
	} else if (strcmp(arguments[1], "zero-copy") == 0) {
		multicast_zero_copy(handle);
	} else {
		multicast(handle);
	}
	return 0;
}
