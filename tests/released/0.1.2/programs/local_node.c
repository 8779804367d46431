/* Succeeds on node 2. */
#include <assert.h>
#include <ncssdk.h>

static void on_epoch(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
    (void)handle, (void)epoch, (void)members, (void)failed, (void)master;
}

int main(void)
{
    NCS_HANDLE handle;
    UINT32 mask;

    while (NCS_Register("released", on_epoch, &handle) == NCS_NOT_MEMBER)
        ;
    assert(ncs_local_node(handle, &mask) == NCS_SUCCESS && mask == 2);
    return NCS_Deregister(handle);
}
