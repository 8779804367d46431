/* Receives more messages than its event ring holds. The node has them all, so no wait for one may time out. */
#include <assert.h>
#include <corosync/cpg.h>
#include <poll.h>
#include <unistd.h>

#define MESSAGES 40

int main(void)
{
    static char message[600000];
    struct iovec part = {message, sizeof(message)};
    struct cpg_name group = {4, "full"};
    cpg_callbacks_t callbacks = {0};
    struct pollfd events = {.events = POLLIN};
    cpg_handle_t handle;

    assert(cpg_initialize(&handle, &callbacks) == CS_OK);
    assert(cpg_fd_get(handle, &events.fd) == CS_OK);
    assert(cpg_join(handle, &group) == CS_OK);
    for (int i = 0; i < MESSAGES; i++) {
        assert(cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1) == CS_OK);
        sleep(1);
    }
    /* The first event is the change of the group. */
    for (int i = 0; i <= MESSAGES; i++) {
        assert(poll(&events, 1, 1000) == 1);
        assert(cpg_dispatch(handle, CS_DISPATCH_ONE) == CS_OK);
    }
    return 0;
}
