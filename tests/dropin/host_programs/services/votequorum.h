/* libvotequorum as host programs use it. */
#include "common.h"
#include "corosync.h"

typedef votequorum_handle_t service_t;

#define SERVICE_SYMBOL "votequorum_initialize"

static void service_notify(votequorum_handle_t handle, uint64_t context, uint32_t quorate,
			   uint32_t entries, votequorum_node_t list[])
{
	(void)handle, (void)context, (void)quorate, (void)entries, (void)list;
	if (on_event != NULL) {
		on_event();
	}
}

/* Functions of version 8.1.0, and those of libcorosync_common. */
static cs_error_t (*model_initialize)(votequorum_handle_t *, const void *);
static cs_error_t (*set_extra_info)(votequorum_handle_t, uint32_t, const void *);
static cs_error_t (*get_extra_info)(votequorum_handle_t, unsigned, uint32_t *, void *);
static const char *(*error_text)(cs_error_t);
static cs_error_t (*error_of_qb)(int), (*error_of_hdb)(int);

__attribute__((constructor)) static void find_functions(void)
{
	*(void **)&model_initialize = dlsym(RTLD_DEFAULT, "votequorum_model_initialize");
	*(void **)&set_extra_info = dlsym(RTLD_DEFAULT, "votequorum_set_qdevice_extra_info");
	*(void **)&get_extra_info = dlsym(RTLD_DEFAULT, "votequorum_get_qdevice_extra_info");
	*(void **)&error_text = dlsym(RTLD_DEFAULT, "cs_strerror");
	*(void **)&error_of_qb = dlsym(RTLD_DEFAULT, "qb_to_cs_error");
	*(void **)&error_of_hdb = dlsym(RTLD_DEFAULT, "hdb_error_to_cs");
}

/* By each of the two functions in turn. */
UNUSED static int service_open(service_t *service)
{
	static unsigned turn;
	votequorum_callbacks_t callbacks = {.votequorum_quorum_notify_fn = service_notify};
	struct {
		int model;
		votequorum_quorum_notification_fn_t notify;
		void *others[3];
	} model = {1, service_notify, {NULL}};

	return model_initialize != NULL && turn++ % 2 == 0 ? model_initialize(service, &model)
							   : votequorum_initialize(service, &callbacks);
}

UNUSED static int service_call(service_t service)
{
	struct votequorum_info info = {0};
	cs_error_t result = votequorum_getinfo(service, 1, &info);

	/* The answer to another call has another node's id. */
	return result == CS_OK && info.node_id != 1 ? CS_ERR_MESSAGE_ERROR : result;
}

UNUSED static int service_track(service_t service)
{
	return votequorum_trackstart(service, 0, CS_TRACK_CURRENT);
}

UNUSED static int service_dispatch(service_t service)
{
	return votequorum_dispatch(service, CS_DISPATCH_ALL);
}

UNUSED static int service_dispatch_blocking(service_t service)
{
	return votequorum_dispatch(service, CS_DISPATCH_BLOCKING);
}

enum { SERVICE_FUNCTIONS = 20 };

static cs_error_t result_of(service_t service, int number)
{
	votequorum_ring_id_t ring = {0, 0};
	struct votequorum_info info;
	char extra_info[4096];
	uint32_t size = sizeof(extra_info);
	void *context;
	int fd;

	switch (number) {
	case 0:
		return votequorum_getinfo(service, 1, &info);
	case 1:
		return votequorum_fd_get(service, &fd);
	case 2:
		return votequorum_context_set(service, NULL);
	case 3:
		return votequorum_context_get(service, &context);
	case 4:
		return votequorum_setexpected(service, 1);
	case 5:
		return votequorum_setvotes(service, 1, 1);
	case 6:
		return votequorum_trackstart(service, 0, CS_TRACK_CURRENT);
	case 7:
		return votequorum_trackstop(service);
	case 8:
		return votequorum_dispatch(service, CS_DISPATCH_ONE_NONBLOCKING);
	case 9:
		return votequorum_dispatch(service, CS_DISPATCH_ALL);
	case 10:
		return votequorum_qdevice_register(service, "device");
	case 11:
		return votequorum_qdevice_update(service, "device", "device");
	case 12:
		return votequorum_qdevice_poll(service, "device", 0, ring);
	case 13:
		return votequorum_qdevice_master_wins(service, "device", 0);
	case 14:
		return set_extra_info == NULL ? CS_OK : set_extra_info(service, 4, "info");
	case 15:
		return get_extra_info == NULL ? CS_OK : get_extra_info(service, 1, &size, extra_info);
	case 16:
		return votequorum_qdevice_unregister(service, "device");
	case 17:
		return error_text(CS_ERR_ACCESS) == NULL ? CS_ERR_LIBRARY : CS_OK;
	case 18:
		return error_of_qb(0);
	default:
		return error_of_hdb(0);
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

	votequorum_fd_get(service, &fd);
	return fd;
}

UNUSED static int service_close(service_t service)
{
	return votequorum_finalize(service);
}
