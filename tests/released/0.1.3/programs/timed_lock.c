/* Each result of ncs_timed_lock that one process can cause, with the limit 0 and with another. */
#include <assert.h>
#include <ncssdk.h>

static void on_epoch(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
    (void)handle, (void)epoch, (void)members, (void)failed, (void)master;
}

int main(void)
{
    NCS_HANDLE holder, waiter;

    assert(NCS_Register("released", on_epoch, &holder) == NCS_SUCCESS);
    assert(NCS_Register("released", on_epoch, &waiter) == NCS_SUCCESS);
    for (UINT32 limit = 0; limit <= 500; limit += 500) {
        assert(ncs_timed_lock(holder, "job", 0, limit) == NCS_BAD_PARAMETER);
        assert(ncs_timed_lock(holder, "job", 3, limit) == NCS_SUCCESS);
        assert(ncs_timed_lock(holder, "job", 3, limit) == NCS_BAD_PARAMETER);
        assert(ncs_timed_lock(waiter, "job", 3, limit) == NCS_TIMED_OUT);
        assert(NCS_UnLock(holder, "job", 3) == NCS_SUCCESS);
        assert(NCS_UnLock(waiter, "job", 3) == NCS_BAD_PARAMETER);
    }
    assert(NCS_Deregister(waiter) == NCS_SUCCESS);
    assert(ncs_timed_lock(waiter, "job", 3, 0) == NCS_BAD_HANDLE);
    return NCS_Deregister(holder);
}
