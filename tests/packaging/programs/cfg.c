/* Refers to all functions, so that every one of them is bound at the start; prints what an
 * unknown handle gives with each. Compiles as C99 to C23 and as C++. */
#include <stdio.h>
#include <corosync/cfg.h>

int main(void)
{
	struct corosync_cfg_node_status_v1 status;
	corosync_cfg_node_address_t address;
	corosync_cfg_handle_t handle = 7;
	char **names, **states;
	unsigned int node;
	int32_t fd;

	printf("%d", corosync_cfg_kill_node(handle, 99, NULL));
	printf(" %d", corosync_cfg_local_get(handle, &node));
	printf(" %d", corosync_cfg_finalize(handle));
	printf(" %d", corosync_cfg_fd_get(handle, &fd));
	printf(" %d", corosync_cfg_dispatch(handle, CS_DISPATCH_ALL));
	printf(" %d", corosync_cfg_ring_status_get(handle, &names, &states, &node));
	printf(" %d", corosync_cfg_node_status_get(handle, 1, CFG_NODE_STATUS_V1, &status));
	printf(" %d", corosync_cfg_get_node_addrs(handle, 1, 1, &fd, &address));
	printf(" %d", corosync_cfg_kill_node(handle, 99, ""));
	printf(" %d", corosync_cfg_trackstart(handle, 0));
	printf(" %d", corosync_cfg_trackstop(handle));
	printf(" %d", corosync_cfg_try_shutdown(handle, COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST));
	printf(" %d", corosync_cfg_replyto_shutdown(handle, COROSYNC_CFG_SHUTDOWN_FLAG_NO));
	printf(" %d", corosync_cfg_reload_config(handle));
	printf(" %d\n", corosync_cfg_reopen_log_files(handle));
	return handle == 7 ? 0 : corosync_cfg_initialize(&handle, NULL);
}
