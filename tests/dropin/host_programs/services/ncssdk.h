/* libncssdk as host programs use it. Its callbacks run in ncs_dispatch(). */
#include <corosync/corotypes.h>
#include <stdlib.h>
#include "ncs_return.h"

#define UNUSED __attribute__((unused))

typedef NCS_HANDLE service_t;

#define SERVICE_SYMBOL "NCS_Register"
#define SERVICE_OK NCS_SUCCESS
#define result_name ncs_return_name

/* The library's own thread closes the connections, ten seconds after a registration was abandoned. */
#define SERVICE_CLOSES_LATE

UNUSED static int service_fd(service_t service)
{
	int fd = -1;

	ncs_fd_get(service, &fd);
	return fd;
}

/* The descriptor stays open for good, and must not count as lost. */
__attribute__((constructor)) static void open_descriptor(void)
{
	service_fd(0);
}

static void ignore_epoch(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
	(void)handle, (void)epoch, (void)members, (void)failed, (void)master;
}

static void report_epoch(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
	(void)epoch, (void)members, (void)failed, (void)master;
	NCS_Deregister(handle);
	if (on_event != NULL) {
		on_event();
	}
}

UNUSED static int service_open(service_t *service)
{
	/* A forked child has to ask again. */
	service_fd(0);
	return NCS_Register("host", ignore_epoch, service);
}

UNUSED static int service_call(service_t service)
{
	UINT32 holder;
	NCS_RETURN result = NCS_TryLock(service, "key", 3, &holder);

	return result == NCS_TRYLOCK_HELD ? NCS_SUCCESS : result;
}

/* The event is the first callback of another registration. */
UNUSED static int service_track(service_t service)
{
	return NCS_Register("event", report_epoch, &service);
}

UNUSED static int service_dispatch(service_t service)
{
	(void)service;
	return ncs_dispatch(0, NCS_DISPATCH_ALL);
}

UNUSED static int service_dispatch_blocking(service_t service)
{
	(void)service;
	return ncs_dispatch(0, NCS_DISPATCH_BLOCKING);
}

enum { SERVICE_FUNCTIONS = 8 };

/* An interrupted call may or may not have taken or released the lock. */
static int in_any_state(NCS_RETURN result)
{
	return result == NCS_BAD_PARAMETER ? NCS_SUCCESS : result;
}

UNUSED static int service_function(service_t service, int number)
{
	UINT32 value;
	int fd;

	switch (number) {
	case 0:
		return service_call(service);
	case 1:
		return in_any_state(NCS_Lock(service, "other", 5));
	case 2:
		return in_any_state(NCS_UnLock(service, "other", 5));
	case 3:
		return NCS_Query_Epoch(service, &value, &value);
	case 4:
		return ncs_local_node(service, &value);
	case 5:
		return ncs_fd_get(service, &fd);
	case 6:
		return in_any_state(ncs_timed_lock(service, "other", 5, 600000));
	default:
		return service_dispatch(service);
	}
}

UNUSED static int service_close(service_t service)
{
	return NCS_Deregister(service);
}
