/*
 * The functions of libcpg, as the installed header declares them. Built with debug information it says which types
 * the original has; built without versions it is a library that knows none.
 */
#include <corosync/cpg.h>

#pragma GCC diagnostic ignored "-Wunused-parameter"

#define FUNCTION(name, ...)                                                                                            \
	cs_error_t name(__VA_ARGS__)                                                                                   \
	{                                                                                                              \
		return CS_OK;                                                                                          \
	}

FUNCTION(cpg_initialize, cpg_handle_t *handle, cpg_callbacks_t *callbacks)
FUNCTION(cpg_model_initialize, cpg_handle_t *handle, cpg_model_t model, cpg_model_data_t *model_data, void *context)
FUNCTION(cpg_finalize, cpg_handle_t handle)
FUNCTION(cpg_fd_get, cpg_handle_t handle, int *fd)
FUNCTION(cpg_dispatch, cpg_handle_t handle, cs_dispatch_flags_t dispatch_types)
FUNCTION(cpg_join, cpg_handle_t handle, const struct cpg_name *group)
FUNCTION(cpg_leave, cpg_handle_t handle, const struct cpg_name *group)
FUNCTION(cpg_mcast_joined, cpg_handle_t handle, cpg_guarantee_t guarantee, const struct iovec *iovec,
	unsigned int iov_len)
FUNCTION(cpg_membership_get, cpg_handle_t handle, struct cpg_name *groupName, struct cpg_address *member_list,
	int *member_list_entries)
FUNCTION(cpg_local_get, cpg_handle_t handle, unsigned int *local_nodeid)
FUNCTION(cpg_max_atomic_msgsize_get, cpg_handle_t handle, uint32_t *size)
FUNCTION(cpg_flow_control_state_get, cpg_handle_t handle, cpg_flow_control_state_t *flow_control_enabled)
FUNCTION(cpg_context_get, cpg_handle_t handle, void **context)
FUNCTION(cpg_context_set, cpg_handle_t handle, void *context)
FUNCTION(cpg_zcb_alloc, cpg_handle_t handle, size_t size, void **buffer)
FUNCTION(cpg_zcb_free, cpg_handle_t handle, void *buffer)
FUNCTION(cpg_zcb_mcast_joined, cpg_handle_t handle, cpg_guarantee_t guarantee, void *msg, size_t msg_len)
FUNCTION(cpg_iteration_initialize, cpg_handle_t handle, cpg_iteration_type_t iteration_type,
	const struct cpg_name *group, cpg_iteration_handle_t *cpg_iteration_handle)
FUNCTION(cpg_iteration_next, cpg_iteration_handle_t handle, struct cpg_iteration_description_t *description)
FUNCTION(cpg_iteration_finalize, cpg_iteration_handle_t handle)
