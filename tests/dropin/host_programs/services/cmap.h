/* libcmap as host programs use it. */
#include <corosync/cmap.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>
#include "corosync.h"

typedef cmap_handle_t service_t;

#define SERVICE_SYMBOL "cmap_initialize"

UNUSED static int service_open(service_t *service)
{
	return cmap_initialize(service);
}

UNUSED static int service_call(service_t service)
{
	uint32_t node = 0;
	cs_error_t result = cmap_get_uint32(service, "runtime.votequorum.this_node_id", &node);

	return result == CS_OK && node != 1 ? CS_ERR_MESSAGE_ERROR : result;
}

static void service_notify(cmap_handle_t handle, cmap_track_handle_t track, int32_t event, const char *key,
			   struct cmap_notify_value new_value, struct cmap_notify_value old_value, void *unused)
{
	(void)event, (void)key, (void)new_value, (void)old_value, (void)unused;
	cmap_track_delete(handle, track);
	if (on_event != NULL) {
		on_event();
	}
}

/* By a change of a key that no other process uses. Setting an equal value would be none. */
UNUSED static int service_track(service_t service)
{
	const int32_t changes = CMAP_TRACK_ADD | CMAP_TRACK_MODIFY;
	cmap_track_handle_t track;
	struct timespec now;
	char key[32];
	int result;

	clock_gettime(CLOCK_MONOTONIC, &now);
	snprintf(key, sizeof(key), "test.%d", (int)getpid());
	result = cmap_track_add(service, key, changes, service_notify, NULL, &track);
	return result == CS_OK ? (int)cmap_set_int64(service, key, now.tv_sec * 1000000000LL + now.tv_nsec) : result;
}

UNUSED static int service_dispatch(service_t service)
{
	return cmap_dispatch(service, CS_DISPATCH_ALL);
}

UNUSED static int service_dispatch_blocking(service_t service)
{
	return cmap_dispatch(service, CS_DISPATCH_BLOCKING);
}

enum { SERVICE_FUNCTIONS = 14 };

static cs_error_t list_keys(service_t service)
{
	char key[CMAP_KEYNAME_MAXLEN + 1];
	cmap_iter_handle_t list;
	cs_error_t result = cmap_iter_init(service, "totem.", &list);

	if (result == CS_OK) {
		cmap_iter_next(service, list, key, NULL, NULL);
		result = cmap_iter_finalize(service, list);
	}
	return result;
}

static cs_error_t track_nothing(service_t service)
{
	cmap_track_handle_t track;
	cs_error_t result = cmap_track_add(service, "test.key", 0, service_notify, NULL, &track);

	return result == CS_OK ? cmap_track_delete(service, track) : result;
}

static cs_error_t result_of(service_t service, int number)
{
	char value[256];
	size_t len = sizeof(value);
	const void *context;
	uint32_t number_found;
	int fd;

	switch (number) {
	case 0:
		return cmap_get(service, "totem.version", value, &len, NULL);
	case 1:
		return cmap_fd_get(service, &fd);
	case 2:
		return cmap_context_set(service, NULL);
	case 3:
		return cmap_context_get(service, &context);
	case 4:
		return cmap_set_uint32(service, "test.key", 1);
	case 5:
		return cmap_inc(service, "test.key");
	case 6:
		return cmap_dec(service, "test.key");
	case 7:
		return cmap_get_uint32(service, "test.key", &number_found);
	case 8:
		return cmap_delete(service, "test.key");
	case 9:
		return cmap_set_string(service, "test.text", "text");
	case 10:
		return list_keys(service);
	case 11:
		return track_nothing(service);
	case 12:
		return cmap_dispatch(service, CS_DISPATCH_ONE_NONBLOCKING);
	default:
		return cmap_dispatch(service, CS_DISPATCH_ALL);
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

	cmap_fd_get(service, &fd);
	return fd;
}

UNUSED static int service_close(service_t service)
{
	return cmap_finalize(service);
}
