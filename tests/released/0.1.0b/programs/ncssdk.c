/* Calls every function of libncssdk on node 1. */
#include <assert.h>
#include <ncssdk.h>
#include <stddef.h>

#define OK(call) assert((call) == NCS_SUCCESS)

static UINT32 last_epoch, last_members;

static void on_epoch(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
    assert(handle && failed == 0 && (master & members) != 0);
    __atomic_store_n(&last_epoch, epoch, __ATOMIC_SEQ_CST);
    __atomic_store_n(&last_members, members, __ATOMIC_SEQ_CST);
}

int main(void)
{
    NCS_EPOCH_CHANGE_CALLBACK *callback = on_epoch;
    NCS_RESOURCE resource = {.state = NCS_STATE_RUNNING, .alert = NCS_ALERT_START};
    NCS_KEY key = "key";
    NCS_HANDLE handle;
    UINT32 epoch, members, holder, pools;
    int fd = -1;

    OK(NCS_Register("released", callback, &handle));
    OK(ncs_fd_get(handle, &fd));
    while (!__atomic_load_n(&last_members, __ATOMIC_SEQ_CST))
        OK(ncs_dispatch(handle, NCS_DISPATCH_ALL));
    OK(NCS_Query_Epoch(handle, &epoch, &members));
    assert(fd >= 0 && epoch == last_epoch && members == last_members && sizeof resource.name == MAX_RDN_CHARS + 1);
    OK(NCS_Lock(handle, key, 3));
    OK(NCS_UnLock(handle, key, 3));
    OK(NCS_TryLock(handle, key, 3, &holder));
    OK(NCS_UnLock(handle, key, 3));
    assert(NCS_Rebuild_Database(handle) == NCS_NOT_SUPPORTED);
    assert(NCS_WherePools(handle, &pools, NULL) == NCS_NOT_SUPPORTED);
    OK(NCS_Deregister(handle));
    return 0;
}
