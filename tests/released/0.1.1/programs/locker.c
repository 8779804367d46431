/* Registers with libncssdk, takes and releases a lock, and then waits for epoch callbacks. */
#include <assert.h>
#include <ncssdk.h>
#include <unistd.h>

static void on_epoch(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
    (void)handle, (void)epoch, (void)members, (void)failed, (void)master;
}

int main(void)
{
    NCS_HANDLE handle;
    UINT32 holder;

    assert(NCS_Register("released", on_epoch, &handle) == NCS_SUCCESS);
    assert(NCS_Lock(handle, "job", 3) == NCS_SUCCESS);
    assert(NCS_UnLock(handle, "job", 3) == NCS_SUCCESS);
    assert(NCS_TryLock(handle, "job", 3, &holder) == NCS_SUCCESS);
    for (;;)
        pause();
}
