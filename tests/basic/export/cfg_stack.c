/* Prints whether the functions of libcfg with large replies keep to the promised stack. */
#include <corosync/cfg.h>
#include "stack.h"

static int has_failed;

static void *call_functions(void *unused)
{
	static struct corosync_cfg_node_status_v1 status;
	corosync_cfg_handle_t handle;
	char **names, **states;
	unsigned links;

	has_failed = corosync_cfg_initialize(&handle, NULL) != CS_OK ||
		     corosync_cfg_node_status_get(handle, 1, CFG_NODE_STATUS_V1, &status) != CS_OK ||
		     corosync_cfg_ring_status_get(handle, &names, &states, &links) != CS_OK ||
		     corosync_cfg_finalize(handle) != CS_OK;
	return unused;
}

int main(void)
{
	print_stack_use(call_functions);
	return has_failed;
}
