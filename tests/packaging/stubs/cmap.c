/*
 * The functions of libcmap, as the installed header declares them. Built with debug information it says which types
 * the original has; built without versions it is a library that knows none.
 */
#include <corosync/cmap.h>

#pragma GCC diagnostic ignored "-Wunused-parameter"

#define FUNCTION(name, ...)                                                                                            \
	cs_error_t name(__VA_ARGS__)                                                                                   \
	{                                                                                                              \
		return CS_OK;                                                                                          \
	}

FUNCTION(cmap_initialize, cmap_handle_t *handle)
FUNCTION(cmap_initialize_map, cmap_handle_t *handle, cmap_map_t map)
FUNCTION(cmap_finalize, cmap_handle_t handle)
FUNCTION(cmap_fd_get, cmap_handle_t handle, int *fd)
FUNCTION(cmap_dispatch, cmap_handle_t handle, cs_dispatch_flags_t dispatch_types)
FUNCTION(cmap_context_get, cmap_handle_t handle, const void **context)
FUNCTION(cmap_context_set, cmap_handle_t handle, const void *context)
FUNCTION(cmap_set, cmap_handle_t handle, const char *key_name, const void *value, size_t value_len,
	cmap_value_types_t type)
FUNCTION(cmap_get, cmap_handle_t handle, const char *key_name, void *value, size_t *value_len,
	cmap_value_types_t *type)
FUNCTION(cmap_set_int8, cmap_handle_t handle, const char *key_name, int8_t value)
FUNCTION(cmap_set_uint8, cmap_handle_t handle, const char *key_name, uint8_t value)
FUNCTION(cmap_set_int16, cmap_handle_t handle, const char *key_name, int16_t value)
FUNCTION(cmap_set_uint16, cmap_handle_t handle, const char *key_name, uint16_t value)
FUNCTION(cmap_set_int32, cmap_handle_t handle, const char *key_name, int32_t value)
FUNCTION(cmap_set_uint32, cmap_handle_t handle, const char *key_name, uint32_t value)
FUNCTION(cmap_set_int64, cmap_handle_t handle, const char *key_name, int64_t value)
FUNCTION(cmap_set_uint64, cmap_handle_t handle, const char *key_name, uint64_t value)
FUNCTION(cmap_set_float, cmap_handle_t handle, const char *key_name, float value)
FUNCTION(cmap_set_double, cmap_handle_t handle, const char *key_name, double value)
FUNCTION(cmap_set_string, cmap_handle_t handle, const char *key_name, const char *value)
FUNCTION(cmap_get_int8, cmap_handle_t handle, const char *key_name, int8_t *value)
FUNCTION(cmap_get_uint8, cmap_handle_t handle, const char *key_name, uint8_t *value)
FUNCTION(cmap_get_int16, cmap_handle_t handle, const char *key_name, int16_t *value)
FUNCTION(cmap_get_uint16, cmap_handle_t handle, const char *key_name, uint16_t *value)
FUNCTION(cmap_get_int32, cmap_handle_t handle, const char *key_name, int32_t *value)
FUNCTION(cmap_get_uint32, cmap_handle_t handle, const char *key_name, uint32_t *value)
FUNCTION(cmap_get_int64, cmap_handle_t handle, const char *key_name, int64_t *value)
FUNCTION(cmap_get_uint64, cmap_handle_t handle, const char *key_name, uint64_t *value)
FUNCTION(cmap_get_float, cmap_handle_t handle, const char *key_name, float *value)
FUNCTION(cmap_get_double, cmap_handle_t handle, const char *key_name, double *value)
FUNCTION(cmap_get_string, cmap_handle_t handle, const char *key_name, char **str)
FUNCTION(cmap_delete, cmap_handle_t handle, const char *key_name)
FUNCTION(cmap_inc, cmap_handle_t handle, const char *key_name)
FUNCTION(cmap_dec, cmap_handle_t handle, const char *key_name)
FUNCTION(cmap_iter_init, cmap_handle_t handle, const char *prefix, cmap_iter_handle_t *cmap_iter_handle)
FUNCTION(cmap_iter_next, cmap_handle_t handle, cmap_iter_handle_t iter_handle, char key_name[], size_t *value_len,
	cmap_value_types_t *type)
FUNCTION(cmap_iter_finalize, cmap_handle_t handle, cmap_iter_handle_t iter_handle)
FUNCTION(cmap_track_add, cmap_handle_t handle, const char *key_name, int32_t track_type, cmap_notify_fn_t notify_fn,
	void *user_data, cmap_track_handle_t *cmap_track_handle)
FUNCTION(cmap_track_delete, cmap_handle_t handle, cmap_track_handle_t track_handle)
