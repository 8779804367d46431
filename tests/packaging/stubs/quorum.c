/*
 * The functions of libquorum, as the installed header declares them. Built with debug information it says which
 * types the original has; built without versions it is a library that knows none.
 */
#include <corosync/quorum.h>

#pragma GCC diagnostic ignored "-Wunused-parameter"

cs_error_t quorum_initialize(quorum_handle_t *handle, quorum_callbacks_t *callbacks, uint32_t *quorum_type)
{
	return CS_OK;
}

cs_error_t quorum_model_initialize(quorum_handle_t *handle, quorum_model_t model, quorum_model_data_t *model_data,
				   uint32_t *quorum_type, void *context)
{
	return CS_OK;
}

cs_error_t quorum_finalize(quorum_handle_t handle)
{
	return CS_OK;
}

cs_error_t quorum_fd_get(quorum_handle_t handle, int *fd)
{
	return CS_OK;
}

cs_error_t quorum_dispatch(quorum_handle_t handle, cs_dispatch_flags_t dispatch_types)
{
	return CS_OK;
}

cs_error_t quorum_getquorate(quorum_handle_t handle, int *quorate)
{
	return CS_OK;
}

cs_error_t quorum_trackstart(quorum_handle_t handle, unsigned int flags)
{
	return CS_OK;
}

cs_error_t quorum_trackstop(quorum_handle_t handle)
{
	return CS_OK;
}

cs_error_t quorum_context_set(quorum_handle_t handle, const void *context)
{
	return CS_OK;
}

cs_error_t quorum_context_get(quorum_handle_t handle, const void **context)
{
	return CS_OK;
}
