/* libcpg for host programs whose events are messages of MESSAGE_LEN bytes. */
#include <corosync/cpg.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include "corosync.h"

typedef cpg_handle_t service_t;

#define SERVICE_SYMBOL "cpg_initialize"

/* The handle whose message service_dispatch() waits for. The fragments of a message arrive one by one. */
static volatile service_t awaited;

static void service_deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid,
			    void *message, size_t len)
{
	const char *bytes = message;

	(void)handle, (void)group, (void)node, (void)pid;
	if (len != MESSAGE_LEN || bytes[0] != '<' || bytes[len - 1] != '>') {
		abort();
	}
	awaited = 0;
	if (on_event != NULL) {
		on_event();
	}
}

UNUSED static int service_open(service_t *service)
{
	cpg_callbacks_t callbacks = {service_deliver, NULL};
	cs_error_t result = cpg_initialize(service, &callbacks);
	struct cpg_name group;

	if (result != CS_OK) {
		return result;
	}
	group.length = (uint32_t)snprintf(group.value, sizeof(group.value), "%d %llx", (int)getpid(),
					  (unsigned long long)*service);
	while ((result = cpg_join(*service, &group)) == CS_ERR_TRY_AGAIN) {
		usleep(1000);
	}
	/* The change of members would interrupt a message in fragments. */
	return result == CS_OK ? cpg_dispatch(*service, CS_DISPATCH_ONE) : result;
}

UNUSED static int service_call(service_t service)
{
	unsigned int node;

	return cpg_local_get(service, &node);
}

UNUSED static int service_fd(service_t service)
{
	int fd = -1;

	cpg_fd_get(service, &fd);
	return fd;
}

static cs_error_t multicast(service_t service)
{
	static char message[MESSAGE_LEN];
	struct iovec part = {message, sizeof(message)};

	message[0] = '<';
	message[MESSAGE_LEN - 1] = '>';
	return cpg_mcast_joined(service, CPG_TYPE_AGREED, &part, 1);
}

UNUSED static int service_track(service_t service)
{
	cs_error_t result;

	while ((result = multicast(service)) == CS_ERR_TRY_AGAIN) {
		usleep(1000);
	}
	awaited = service;
	return result;
}

UNUSED static int service_dispatch(service_t service)
{
	cs_error_t result;

	while ((result = cpg_dispatch(service, CS_DISPATCH_ALL)) == CS_OK && awaited == service) {
		poll(&(struct pollfd){service_fd(service), POLLIN, 0}, 1, -1);
	}
	return result;
}

UNUSED static int service_dispatch_blocking(service_t service)
{
	return cpg_dispatch(service, CS_DISPATCH_BLOCKING);
}

enum { SERVICE_FUNCTIONS = 2 };

/* The message is sent last, so that the next dispatch has work when it is interrupted. */
UNUSED static int service_function(service_t service, int number)
{
	cs_error_t result = number == 0 ? cpg_dispatch(service, CS_DISPATCH_ALL) : multicast(service);

	return is_answer(result) ? SERVICE_OK : result;
}

UNUSED static int service_close(service_t service)
{
	return cpg_finalize(service);
}
