/* Expects that the first call of each function fails with ERROR, and has no effect. */
#include <assert.h>
#include <ncssdk.h>
#include <stdio.h>

static void on_epoch(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
}

int main(void)
{
    NCS_HANDLE handle = 77, rival;
    UINT32 epoch = 77, members, holder, pools = 0;

    assert(NCS_Register("sdk", on_epoch, &handle) == ERROR && handle == 77);
    assert(NCS_Register("sdk", on_epoch, &handle) == NCS_SUCCESS);
    assert(NCS_Register("sdk", on_epoch, &rival) == NCS_SUCCESS);
    assert(NCS_Query_Epoch(handle, &epoch, &members) == ERROR && epoch == 77);
    assert(NCS_Query_Epoch(handle, &epoch, &members) == NCS_SUCCESS);
    assert(NCS_Rebuild_Database(handle) == ERROR);
    assert(NCS_WherePools(handle, &pools, NULL) == ERROR);

    puts("locking");
    assert(NCS_Lock(rival, "k", 1) == ERROR);
    puts("refused");
    assert(NCS_TryLock(rival, "k", 1, &holder) == NCS_TRYLOCK_HELD && holder == 0x2);
    assert(ncs_timed_lock(rival, "k", 1, 1000) == NCS_TIMED_OUT);
    assert(NCS_TryLock(handle, "k", 1, &holder) == NCS_SUCCESS);
    assert(NCS_UnLock(handle, "k", 1) == ERROR);
    assert(NCS_Deregister(handle) == ERROR);
    assert(NCS_TryLock(rival, "k", 1, &holder) == NCS_TRYLOCK_HELD && holder == 0x1);
    assert(NCS_Deregister(handle) == NCS_SUCCESS);
    return NCS_Lock(rival, "k", 1);
}
