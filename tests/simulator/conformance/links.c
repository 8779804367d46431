/*
 * Waits for changes of a counter in cmap's map "stats", and prints how the map answers other requests.
 */
#include <stdint.h>
#include <stdio.h>
#include <corosync/cmap.h>
#include "cs_error.h"

#define COUNTER "stats.srp.memb_merge_detect_tx"
#define CHANGES 3

static int changes;

static void changed(cmap_handle_t handle, cmap_track_handle_t track, int32_t event,
		    const char *key, struct cmap_notify_value new_value,
		    struct cmap_notify_value old_value, void *context)
{
	uint64_t value = *(const uint64_t *)new_value.data;

	(void)handle;
	(void)track;
	(void)context;
	printf("event %d %s type %d, value above 0: %d, same value twice: %d\n", event, key,
	       new_value.type, value > 0, value == *(const uint64_t *)old_value.data);
	changes++;
}

static void ignore(cmap_handle_t handle, cmap_track_handle_t track, int32_t event, const char *key,
		   struct cmap_notify_value new_value, struct cmap_notify_value old_value,
		   void *context)
{
	(void)handle;
	(void)track;
	(void)event;
	(void)key;
	(void)new_value;
	(void)old_value;
	(void)context;
}

static void show(const char *call, cs_error_t result)
{
	printf("%s = %s\n", call, cs_error_name(result));
}

int main(void)
{
	cmap_handle_t handle;
	cmap_track_handle_t track;
	uint32_t value = 0;

	show("initialize_map", cmap_initialize_map(&handle, CMAP_MAP_STATS));
	show("get of another map's key", cmap_get_uint32(handle, "totem.version", &value));
	show("set", cmap_set_uint32(handle, "stats.some.key", 1));
	show("set " COUNTER, cmap_set_uint32(handle, COUNTER, 1));
	show("inc", cmap_inc(handle, COUNTER));
	show("delete", cmap_delete(handle, COUNTER));
	show("clear", cmap_set_uint32(handle, "stats.clear.ipc", 1));
	show("track_add, prefix, modified",
	     cmap_track_add(handle, "stats.ipcs.", CMAP_TRACK_MODIFY | CMAP_TRACK_PREFIX, ignore, NULL,
			    &track));
	show("track_add",
	     cmap_track_add(handle, COUNTER, CMAP_TRACK_MODIFY | CMAP_TRACK_ADD | CMAP_TRACK_DELETE,
			    changed, NULL, &track));
	while (changes < CHANGES && cmap_dispatch(handle, CS_DISPATCH_ONE) == CS_OK) {
	}
	show("track_delete", cmap_track_delete(handle, track));
	show("finalize", cmap_finalize(handle));
	return 0;
}
