/*
 * The functions of libcfg, as the installed header declares them. Built with debug information it says which types
 * the original has; built without versions it is a library that knows none.
 */
#include <corosync/cfg.h>

#pragma GCC diagnostic ignored "-Wunused-parameter"

#define FUNCTION(name, ...)                                                                                            \
	cs_error_t name(__VA_ARGS__)                                                                                   \
	{                                                                                                              \
		return CS_OK;                                                                                          \
	}

FUNCTION(corosync_cfg_initialize, corosync_cfg_handle_t *cfg_handle, const corosync_cfg_callbacks_t *cfg_callbacks)
FUNCTION(corosync_cfg_finalize, corosync_cfg_handle_t cfg_handle)
FUNCTION(corosync_cfg_fd_get, corosync_cfg_handle_t cfg_handle, int32_t *selection_fd)
FUNCTION(corosync_cfg_dispatch, corosync_cfg_handle_t cfg_handle, cs_dispatch_flags_t dispatch_flags)
FUNCTION(corosync_cfg_local_get, corosync_cfg_handle_t handle, unsigned int *local_nodeid)
FUNCTION(corosync_cfg_ring_status_get, corosync_cfg_handle_t cfg_handle, char ***interface_names, char ***status,
	unsigned int *interface_count)
FUNCTION(corosync_cfg_node_status_get, corosync_cfg_handle_t cfg_handle, unsigned int nodeid,
	corosync_cfg_node_status_version_t version, void *node_status)
FUNCTION(corosync_cfg_get_node_addrs, corosync_cfg_handle_t cfg_handle, unsigned int nodeid, size_t max_addrs,
	int *num_addrs, corosync_cfg_node_address_t *addrs)
FUNCTION(corosync_cfg_kill_node, corosync_cfg_handle_t cfg_handle, unsigned int nodeid, const char *reason)
FUNCTION(corosync_cfg_trackstart, corosync_cfg_handle_t cfg_handle, uint8_t track_flags)
FUNCTION(corosync_cfg_trackstop, corosync_cfg_handle_t cfg_handle)
FUNCTION(corosync_cfg_try_shutdown, corosync_cfg_handle_t cfg_handle, corosync_cfg_shutdown_flags_t flags)
FUNCTION(corosync_cfg_replyto_shutdown, corosync_cfg_handle_t cfg_handle, corosync_cfg_shutdown_reply_flags_t flags)
FUNCTION(corosync_cfg_reload_config, corosync_cfg_handle_t handle)
FUNCTION(corosync_cfg_reopen_log_files, corosync_cfg_handle_t handle)
