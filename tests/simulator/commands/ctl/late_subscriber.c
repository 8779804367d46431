/* Tells the process $SERVER to stop, subscribes, and begins to read its events a moment later. */
#include <corosync/quorum.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

int main(void)
{
    quorum_handle_t handle;
    uint32_t type;

    if (quorum_initialize(&handle, NULL, &type) != CS_OK)
        return 1;
    usleep(100000);
    kill(atoi(getenv("SERVER")), SIGTERM);
    if (quorum_trackstart(handle, CS_TRACK_CHANGES) != CS_OK)
        return 1;
    usleep(100000);
    quorum_dispatch(handle, CS_DISPATCH_BLOCKING);
    return 1;
}
