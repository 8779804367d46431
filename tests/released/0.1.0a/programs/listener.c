/* Tracks votequorum and asks for the votes after each change. With an argument, exits with 1 without quorum. */
#include <corosync/votequorum.h>
#include <stdlib.h>
#include <unistd.h>

static int requires_quorum;

static void on_quorum(votequorum_handle_t handle, uint64_t context, uint32_t quorate, uint32_t count,
                      votequorum_node_t *nodes)
{
    struct votequorum_info info;

    (void)context, (void)count, (void)nodes;
    votequorum_getinfo(handle, 0, &info);
    if (requires_quorum && !quorate)
        exit(1);
}

int main(int count, char **arguments)
{
    votequorum_callbacks_t callbacks = {.votequorum_quorum_notify_fn = on_quorum};
    votequorum_handle_t handle;

    requires_quorum = count > 1 && arguments[1];
    for (;; usleep(10000)) {
        if (votequorum_initialize(&handle, &callbacks) != CS_OK)
            continue;
        if (votequorum_trackstart(handle, 0, CS_TRACK_CHANGES) == CS_OK)
            votequorum_dispatch(handle, CS_DISPATCH_BLOCKING);
        votequorum_finalize(handle);
    }
}
