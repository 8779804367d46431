/* Calls libncssdk in the test's own process. Virtual time must pass during those calls. */
#include <assert.h>
#include <ncssdk.h>
#include <quorate.h>

static _Atomic UINT32 last_members;

static void on_epoch(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
    (void)handle, (void)epoch, (void)failed, (void)master;
    last_members = members;
}

int main(void)
{
    quorate_t *cluster = quorate_start(3);
    NCS_HANDLE handle;

    assert(cluster && quorate_use_node(cluster, 1) == QUORATE_OK);
    assert(NCS_Register("released", on_epoch, &handle) == NCS_SUCCESS);
    assert(NCS_Lock(handle, "job", 3) == NCS_SUCCESS);
    assert(quorate_kill(cluster, 3) == QUORATE_OK);
    assert(quorate_wait_idle(cluster, 600000) == QUORATE_OK);
    assert(last_members == 0x3);
    assert(NCS_Deregister(handle) == NCS_SUCCESS);
    return quorate_stop(cluster);
}
