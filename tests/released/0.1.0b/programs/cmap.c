/* Calls every function of libcmap. */
#include <assert.h>
#include <corosync/cmap.h>
#include <stdlib.h>
#include <string.h>

#define OK(call) assert((call) == CS_OK)
#define NUMBER(name, type) do { \
        type value = 0; \
        OK(cmap_set_##name(handle, "test." #name, 7)); \
        OK(cmap_get_##name(handle, "test." #name, &value)); \
        assert(value == 7); \
    } while (0)

static void on_change(cmap_handle_t handle, cmap_track_handle_t track, int32_t event, const char *key,
                      struct cmap_notify_value new_value, struct cmap_notify_value old_value, void *seen)
{
    (void)track;
    assert(handle && event == CMAP_TRACK_MODIFY && strcmp(key, "test.uint8") == 0);
    assert(new_value.type == CMAP_VALUETYPE_UINT8 && new_value.len == 1 && *(const uint8_t *)new_value.data == 9);
    assert(*(const uint8_t *)old_value.data == 7);
    *(int *)seen = 1;
}

int main(void)
{
    cmap_handle_t handle;
    cmap_iter_handle_t iteration;
    cmap_track_handle_t track;
    cmap_value_types_t type;
    const void *context;
    char key[CMAP_KEYNAME_MAXLEN + 1], *text;
    uint8_t byte = 9;
    size_t size = 1;
    int fd = -1, seen = 0;

    OK(cmap_initialize(&handle));
    OK(cmap_fd_get(handle, &fd));
    OK(cmap_context_set(handle, &fd));
    OK(cmap_context_get(handle, &context));
    assert(fd >= 0 && context == &fd);
    NUMBER(int8, int8_t);
    NUMBER(uint8, uint8_t);
    NUMBER(int16, int16_t);
    NUMBER(uint16, uint16_t);
    NUMBER(int32, int32_t);
    NUMBER(uint32, uint32_t);
    NUMBER(int64, int64_t);
    NUMBER(uint64, uint64_t);
    NUMBER(float, float);
    NUMBER(double, double);
    OK(cmap_set_string(handle, "test.text", "abc"));
    OK(cmap_get_string(handle, "test.text", &text));
    assert(strcmp(text, "abc") == 0);
    free(text);
    OK(cmap_delete(handle, "test.text"));

    OK(cmap_track_add(handle, "test.", CMAP_TRACK_MODIFY | CMAP_TRACK_PREFIX, on_change, &seen, &track));
    OK(cmap_set(handle, "test.uint8", &byte, 1, CMAP_VALUETYPE_UINT8));
    while (!seen)
        OK(cmap_dispatch(handle, CS_DISPATCH_ONE));
    OK(cmap_track_delete(handle, track));
    OK(cmap_inc(handle, "test.uint8"));
    OK(cmap_inc(handle, "test.uint8"));
    OK(cmap_dec(handle, "test.uint8"));
    OK(cmap_get(handle, "test.uint8", &byte, &size, &type));
    assert(byte == 10 && size == 1 && type == CMAP_VALUETYPE_UINT8);

    OK(cmap_iter_init(handle, "test.d", &iteration));
    OK(cmap_iter_next(handle, iteration, key, &size, &type));
    assert(strcmp(key, "test.double") == 0 && size == sizeof(double) && type == CMAP_VALUETYPE_DOUBLE);
    assert(cmap_iter_next(handle, iteration, key, &size, &type) == CS_ERR_NO_SECTIONS);
    OK(cmap_iter_finalize(handle, iteration));
    OK(cmap_finalize(handle));
    OK(cmap_initialize_map(&handle, CMAP_MAP_STATS));
    OK(cmap_finalize(handle));
    return 0;
}
