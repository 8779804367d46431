/* libcfg as allocations.c uses it. The other host programs need events, and its only one announces a shutdown. */
#include <stdlib.h>

#include <corosync/cfg.h>
#include "corosync.h"

typedef corosync_cfg_handle_t service_t;

#define SERVICE_SYMBOL "corosync_cfg_initialize"

UNUSED static int service_open(service_t *service)
{
	return corosync_cfg_initialize(service, NULL);
}

UNUSED static int service_call(service_t service)
{
	unsigned node = 0;
	cs_error_t result = corosync_cfg_local_get(service, &node);

	return result == CS_OK && node != 1 ? CS_ERR_MESSAGE_ERROR : result;
}

UNUSED static int service_track(service_t service)
{
	return corosync_cfg_trackstart(service, 0);
}

static cs_error_t get_ring_status(service_t service)
{
	char **names, **states;
	unsigned links;
	cs_error_t result = corosync_cfg_ring_status_get(service, &names, &states, &links);

	if (result == CS_OK) {
		for (unsigned link = 0; link < links; link++) {
			free(names[link]);
			free(states[link]);
		}
		free(names);
		free(states);
	}
	return result;
}

enum { SERVICE_FUNCTIONS = 7 };

UNUSED static int service_function(service_t service, int number)
{
	struct corosync_cfg_node_status_v1 status;
	corosync_cfg_node_address_t addresses[8];
	int result;

	switch (number) {
	case 0:
		return service_call(service);
	case 1:
		return corosync_cfg_fd_get(service, &result);
	case 2:
		return get_ring_status(service);
	case 3:
		return corosync_cfg_node_status_get(service, 1, CFG_NODE_STATUS_V1, &status);
	case 4:
		return corosync_cfg_get_node_addrs(service, 1, 8, &result, addresses);
	case 5:
		return corosync_cfg_trackstop(service);
	default:
		return corosync_cfg_dispatch(service, CS_DISPATCH_ALL);
	}
}

UNUSED static int service_close(service_t service)
{
	return corosync_cfg_finalize(service);
}
