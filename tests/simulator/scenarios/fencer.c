/* Runs the command in FENCE whenever its node has quorum alone. */
#include <corosync/quorum.h>
#include <stdlib.h>

static void on_quorum(quorum_handle_t handle, uint32_t is_quorate, uint64_t ring, uint32_t count,
                      uint32_t *members)
{
    if (is_quorate && count == 1 && system(getenv("FENCE")) != 0)
        exit(3);
}

int main(void)
{
    quorum_callbacks_t callbacks = { on_quorum };
    quorum_handle_t handle;
    uint32_t type;

    if (quorum_initialize(&handle, &callbacks, &type) == CS_OK
        && quorum_trackstart(handle, CS_TRACK_CURRENT | CS_TRACK_CHANGES) == CS_OK)
        quorum_dispatch(handle, CS_DISPATCH_BLOCKING);
    return 1;
}
