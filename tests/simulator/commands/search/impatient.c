/* A daemon whose only bug is that it gives up after five minutes without quorum. */
#include <corosync/quorum.h>
#include <unistd.h>

static void note(int is_quorate)
{
    static int was_quorate = 1;

    if (is_quorate != was_quorate)
        alarm(is_quorate ? 0 : 300);
    was_quorate = is_quorate;
}

static void on_quorum(quorum_handle_t handle, uint32_t is_quorate, uint64_t ring, uint32_t count,
                      uint32_t *nodes)
{
    note(is_quorate);
}

int main(void)
{
    quorum_callbacks_t callbacks = {.quorum_notify_fn = on_quorum};
    quorum_handle_t handle;
    uint32_t type;

    for (;; sleep(1)) {
        if (quorum_initialize(&handle, &callbacks, &type) != CS_OK)
            continue;
        if (quorum_trackstart(handle, CS_TRACK_CHANGES) == CS_OK)
            quorum_dispatch(handle, CS_DISPATCH_BLOCKING);
        quorum_finalize(handle);
    }
}
