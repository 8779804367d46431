/* Polls the epoch, or with an argument a lock, until the node leaves. Prints the number of calls. */
#include <ncssdk.h>
#include <stdio.h>

static void on_epoch(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
}

int main(int argc, char **argv)
{
    NCS_HANDLE holder, poller;
    UINT32 epoch, mask, calls = 0;

    if (NCS_Register("a", on_epoch, &holder) || NCS_Register("b", on_epoch, &poller) ||
        NCS_Lock(holder, "k", 1)) {
        return 1;
    }
    while (argc > 1 ? NCS_TryLock(poller, "k", 1, &mask) == NCS_TRYLOCK_HELD
                    : NCS_Query_Epoch(poller, &epoch, &mask) == NCS_SUCCESS) {
        calls++;
    }
    printf("%u\n", calls);
    return 0;
}
