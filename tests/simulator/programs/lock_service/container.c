/*
 * Registers, and "crashes" as soon as corosync has installed a ring without node 3. It executes a
 * shell then, which closes its connections. Once the file `restart` exists, the shell becomes a
 * standby with the same process id, as in a container.
 */
#include <corosync/cmap.h>
#include <ncssdk.h>
#include <stddef.h>
#include <unistd.h>

static void on_epoch(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
}

static void on_ring(cmap_handle_t map, cmap_track_handle_t track, int32_t event, const char *key,
                    struct cmap_notify_value new_value, struct cmap_notify_value old_value, void *unused)
{
    execl("/bin/sh", "sh", "-c", "until test -e restart; do sleep 0.1; done; exec ./standby", NULL);
}

int main(void)
{
    cmap_track_handle_t track;
    cmap_handle_t map;
    NCS_HANDLE handle;

    if (NCS_Register("container", on_epoch, &handle) == NCS_SUCCESS && cmap_initialize(&map) == CS_OK &&
        cmap_track_add(map, "runtime.members.3.status", CMAP_TRACK_MODIFY, on_ring, NULL, &track) == CS_OK)
        cmap_dispatch(map, CS_DISPATCH_BLOCKING);
    return 1;
}
