/* Tries the lock of the standbys with the limit 0, until the file `enough` exists. */
#include <assert.h>
#include <ncssdk.h>
#include <unistd.h>

static void on_epoch(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
}

int main(void)
{
    NCS_HANDLE handle;

    assert(NCS_Register("contender", on_epoch, &handle) == NCS_SUCCESS);
    while (access("enough", F_OK) != 0)
        assert(ncs_timed_lock(handle, "job\n\xff", 6, 0) == NCS_TIMED_OUT);
    return NCS_Deregister(handle);
}
