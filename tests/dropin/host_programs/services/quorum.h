/* libquorum as host programs use it. */
#include <corosync/quorum.h>
#include "corosync.h"

typedef quorum_handle_t service_t;

#define SERVICE_SYMBOL "quorum_initialize"

static void service_notify(quorum_handle_t handle, uint32_t quorate, uint64_t ring_seq, uint32_t entries,
			   uint32_t *list)
{
	(void)handle, (void)quorate, (void)ring_seq, (void)entries, (void)list;
	if (on_event != NULL) {
		on_event();
	}
}

UNUSED static int service_open(service_t *service)
{
	quorum_callbacks_t callbacks = {.quorum_notify_fn = service_notify};

	return quorum_initialize(service, &callbacks, NULL);
}

UNUSED static int service_call(service_t service)
{
	int quorate = 0;
	cs_error_t result = quorum_getquorate(service, &quorate);

	return result == CS_OK && quorate != 1 ? CS_ERR_MESSAGE_ERROR : result;
}

UNUSED static int service_track(service_t service)
{
	return quorum_trackstart(service, CS_TRACK_CURRENT);
}

UNUSED static int service_dispatch(service_t service)
{
	return quorum_dispatch(service, CS_DISPATCH_ALL);
}

UNUSED static int service_dispatch_blocking(service_t service)
{
	return quorum_dispatch(service, CS_DISPATCH_BLOCKING);
}

enum { SERVICE_FUNCTIONS = 8 };

static cs_error_t result_of(service_t service, int number)
{
	const void *context;
	int result;

	switch (number) {
	case 0:
		return quorum_getquorate(service, &result);
	case 1:
		return quorum_fd_get(service, &result);
	case 2:
		return quorum_context_set(service, NULL);
	case 3:
		return quorum_context_get(service, &context);
	case 4:
		return quorum_trackstart(service, CS_TRACK_CURRENT);
	case 5:
		return quorum_dispatch(service, CS_DISPATCH_ONE_NONBLOCKING);
	case 6:
		return quorum_trackstop(service);
	default:
		return quorum_dispatch(service, CS_DISPATCH_ALL);
	}
}

UNUSED static int service_function(service_t service, int number)
{
	cs_error_t result = result_of(service, number);

	return is_answer(result) ? SERVICE_OK : result;
}

UNUSED static int service_fd(service_t service)
{
	int fd = -1;

	quorum_fd_get(service, &fd);
	return fd;
}

UNUSED static int service_close(service_t service)
{
	return quorum_finalize(service);
}
