/* Refers to all functions, so that every one of them is bound at the start; prints what an
 * unknown handle gives with each. Compiles as C99 to C23 and as C++. */
#include <stdio.h>
#include <corosync/cmap.h>

static void on_change(cmap_handle_t handle, cmap_track_handle_t track, int32_t event, const char *key,
		      struct cmap_notify_value new_value, struct cmap_notify_value old_value, void *user_data)
{
	(void)handle, (void)track, (void)event, (void)key, (void)new_value, (void)old_value, (void)user_data;
}

int main(void)
{
	static const char key[] = "test.key";
	char name[CMAP_KEYNAME_MAXLEN + 1];
	cmap_handle_t handle = 7;
	const void *context;
	char *text;
	int8_t a_int8 = 0;
	uint8_t a_uint8 = 0;
	int16_t a_int16 = 0;
	uint16_t a_uint16 = 0;
	int32_t a_int32 = 0;
	uint32_t a_uint32 = 0;
	int64_t a_int64 = 0;
	uint64_t a_uint64 = 0;
	float a_float = 0;
	double a_double = 0;
	int fd;

	printf("%d", cmap_set(handle, key, NULL, 0, CMAP_VALUETYPE_BINARY));
	printf(" %d", cmap_set(handle, key, key, 1, CMAP_VALUETYPE_BINARY));
	printf(" %d", cmap_get(handle, key, NULL, NULL, NULL));
	printf(" %d", cmap_fd_get(handle, &fd));
	printf(" %d", cmap_dispatch(handle, CS_DISPATCH_ALL));
	printf(" %d", cmap_context_get(handle, &context));
	printf(" %d", cmap_context_set(handle, NULL));
	printf(" %d", cmap_set_int8(handle, key, a_int8));
	printf(" %d", cmap_set_uint8(handle, key, a_uint8));
	printf(" %d", cmap_set_int16(handle, key, a_int16));
	printf(" %d", cmap_set_uint16(handle, key, a_uint16));
	printf(" %d", cmap_set_int32(handle, key, a_int32));
	printf(" %d", cmap_set_uint32(handle, key, a_uint32));
	printf(" %d", cmap_set_int64(handle, key, a_int64));
	printf(" %d", cmap_set_uint64(handle, key, a_uint64));
	printf(" %d", cmap_set_float(handle, key, a_float));
	printf(" %d", cmap_set_double(handle, key, a_double));
	printf(" %d", cmap_set_string(handle, key, key));
	printf(" %d", cmap_get_int8(handle, key, &a_int8));
	printf(" %d", cmap_get_uint8(handle, key, &a_uint8));
	printf(" %d", cmap_get_int16(handle, key, &a_int16));
	printf(" %d", cmap_get_uint16(handle, key, &a_uint16));
	printf(" %d", cmap_get_int32(handle, key, &a_int32));
	printf(" %d", cmap_get_uint32(handle, key, &a_uint32));
	printf(" %d", cmap_get_int64(handle, key, &a_int64));
	printf(" %d", cmap_get_uint64(handle, key, &a_uint64));
	printf(" %d", cmap_get_float(handle, key, &a_float));
	printf(" %d", cmap_get_double(handle, key, &a_double));
	printf(" %d", cmap_get_string(handle, key, &text));
	printf(" %d", cmap_delete(handle, key));
	printf(" %d", cmap_inc(handle, key));
	printf(" %d", cmap_dec(handle, key));
	printf(" %d", cmap_iter_init(handle, NULL, &a_uint64));
	printf(" %d", cmap_iter_next(handle, 0, name, NULL, NULL));
	printf(" %d", cmap_iter_finalize(handle, 0));
	printf(" %d", cmap_track_add(handle, key, 0, on_change, NULL, &a_uint64));
	printf(" %d", cmap_track_delete(handle, 0));
	printf(" %d\n", cmap_finalize(handle));
	return handle == 7 ? 0 : cmap_initialize(&handle) + cmap_initialize_map(&handle, CMAP_MAP_STATS);
}
