/* Two handles compete for one lock with ncs_timed_lock. */
#include <assert.h>
#include <ncssdk.h>
#include <pthread.h>
#include <unistd.h>

static NCS_HANDLE holder, waiter;

static void on_epoch(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
}

static void *unlock_after(void *microseconds)
{
    usleep(*(int *)microseconds);
    assert(NCS_UnLock(holder, "k", 1) == NCS_SUCCESS);
    return NULL;
}

int main(void)
{
    int grants = 0, timeouts = 0;
    UINT32 node;

    assert(NCS_Register("holder", on_epoch, &holder) == NCS_SUCCESS);
    assert(NCS_Register("waiter", on_epoch, &waiter) == NCS_SUCCESS);
    assert(ncs_timed_lock(holder, "k", 0, 0) == NCS_BAD_PARAMETER);
    /* On a busy machine, the group may need more than its 100 ms. */
    for (int attempt = 0; ncs_timed_lock(holder, "k", 1, 0) != NCS_SUCCESS; attempt++)
        assert(attempt < 20);
    assert(ncs_timed_lock(holder, "k", 1, 0xffffffff) == NCS_BAD_PARAMETER);
    assert(ncs_timed_lock(waiter, "k", 1, 0) == NCS_TIMED_OUT);

    /* Each result moves the next unlock towards the moment at which grant and timeout race. */
    for (int delay = 10000; grants < 50 || timeouts < 50;) {
        pthread_t thread;

        assert(pthread_create(&thread, NULL, unlock_after, &delay) == 0);
        NCS_RETURN result = ncs_timed_lock(waiter, "k", 1, 10);
        pthread_join(thread, NULL);
        if (result == NCS_SUCCESS) {
            assert(NCS_UnLock(waiter, "k", 1) == NCS_SUCCESS);
            grants++;
            delay += 100;
        } else {
            assert(result == NCS_TIMED_OUT);
            timeouts++;
            delay -= delay > 0 ? 100 : 0;
        }
        assert(NCS_TryLock(holder, "k", 1, &node) == NCS_SUCCESS);
    }
    return 0;
}
