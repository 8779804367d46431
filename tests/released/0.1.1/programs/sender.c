/* Multicasts one cpg message, and exits with 0 when that message is delivered. */
#include <assert.h>
#include <corosync/cpg.h>
#include <stdlib.h>

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node,
                       uint32_t pid, void *message, size_t length)
{
    (void)handle, (void)group, (void)node, (void)pid, (void)message, (void)length;
    exit(0);
}

int main(void)
{
    cpg_callbacks_t callbacks = {.cpg_deliver_fn = on_message};
    struct cpg_name group = {8, "released"};
    struct iovec message = {"text", 4};
    cpg_handle_t handle;

    assert(cpg_initialize(&handle, &callbacks) == CS_OK);
    assert(cpg_join(handle, &group) == CS_OK);
    assert(cpg_mcast_joined(handle, CPG_TYPE_AGREED, &message, 1) == CS_OK);
    cpg_dispatch(handle, CS_DISPATCH_BLOCKING);
    return 1;
}
