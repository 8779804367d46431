/* libcpg as host programs use it. */
#include <corosync/cpg.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include "corosync.h"

typedef cpg_handle_t service_t;

#define SERVICE_SYMBOL "cpg_initialize"

static void service_changed(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members,
			    size_t member_count, const struct cpg_address *left, size_t left_count,
			    const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)group, (void)members, (void)member_count, (void)left, (void)left_count;
	(void)joined, (void)joined_count;
	if (on_event != NULL) {
		on_event();
	}
}

static void service_deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid,
			    void *message, size_t len)
{
	(void)handle, (void)group, (void)node, (void)pid, (void)message, (void)len;
	if (on_event != NULL) {
		on_event();
	}
}

UNUSED static int service_open(service_t *service)
{
	cpg_callbacks_t callbacks = {service_deliver, service_changed};

	return cpg_initialize(service, &callbacks);
}

UNUSED static int service_call(service_t service)
{
	unsigned int node = 0;
	cs_error_t result = cpg_local_get(service, &node);

	return result == CS_OK && node != 1 ? CS_ERR_MESSAGE_ERROR : result;
}

UNUSED static int service_fd(service_t service)
{
	int fd = -1;

	cpg_fd_get(service, &fd);
	return fd;
}

static cs_error_t multicast(service_t service)
{
	struct iovec part = {"event", 5};

	return cpg_mcast_joined(service, CPG_TYPE_AGREED, &part, 1);
}

/* By joining a group of its own, or by a message if the connection has joined one. */
UNUSED static int service_track(service_t service)
{
	struct pollfd event = {service_fd(service), POLLIN, 0};
	struct cpg_name group;
	cs_error_t result;

	group.length = (uint32_t)snprintf(group.value, sizeof(group.value), "%d %llx", (int)getpid(),
					  (unsigned long long)service);
	while ((result = cpg_join(service, &group)) == CS_ERR_TRY_AGAIN) {
		usleep(1000);
	}
	if (result == CS_ERR_EXIST) {
		while ((result = multicast(service)) == CS_ERR_TRY_AGAIN) {
			usleep(1000);
		}
	}
	/* Events do not arrive before the call returns, as in other services. */
	if (result == CS_OK) {
		poll(&event, 1, -1);
	}
	return result;
}

UNUSED static int service_dispatch(service_t service)
{
	return cpg_dispatch(service, CS_DISPATCH_ALL);
}

UNUSED static int service_dispatch_blocking(service_t service)
{
	return cpg_dispatch(service, CS_DISPATCH_BLOCKING);
}

enum { SERVICE_FUNCTIONS = 12 };

static cs_error_t list_groups(service_t service)
{
	struct cpg_iteration_description_t group;
	cpg_iteration_handle_t list;
	cs_error_t result = cpg_iteration_initialize(service, CPG_ITERATION_NAME_ONLY, NULL, &list);

	if (result == CS_OK) {
		cpg_iteration_next(list, &group);
		result = cpg_iteration_finalize(list);
	}
	return result;
}

static cs_error_t result_of(service_t service, int number)
{
	static char large[1100000];
	struct iovec part = {large, sizeof(large)};
	struct cpg_address members[CPG_MEMBERS_MAX];
	struct cpg_name group = {5, "group"};
	cpg_flow_control_state_t flow_control;
	uint32_t size;
	void *context;
	int count, fd;

	switch (number) {
	case 0:
		return cpg_membership_get(service, &group, members, &count);
	case 1:
		return cpg_fd_get(service, &fd);
	case 2:
		return cpg_context_set(service, NULL);
	case 3:
		return cpg_context_get(service, &context);
	case 4:
		return cpg_max_atomic_msgsize_get(service, &size);
	case 5:
		return cpg_flow_control_state_get(service, &flow_control);
	case 6:
		return multicast(service);
	case 7:
		return cpg_mcast_joined(service, CPG_TYPE_AGREED, &part, 1);
	case 8:
		return cpg_leave(service, &group);
	case 9:
		return list_groups(service);
	case 10:
		return cpg_dispatch(service, CS_DISPATCH_ONE_NONBLOCKING);
	default:
		return cpg_dispatch(service, CS_DISPATCH_ALL);
	}
}

UNUSED static int service_function(service_t service, int number)
{
	cs_error_t result = result_of(service, number);

	return is_answer(result) ? SERVICE_OK : result;
}

UNUSED static int service_close(service_t service)
{
	return cpg_finalize(service);
}
