/*
 * Waits for a lock until SIGTERM. It writes its process id to the shared file pidN, and creates
 * `two-holders` if it gets the lock while another process has it.
 */
#include <err.h>
#include <fcntl.h>
#include <ncssdk.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

static volatile sig_atomic_t stopping;

static void on_signal(int number)
{
    stopping = 1;
}

static void on_epoch(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
    if (members == 0)
        errx(1, "evicted");
}

int main(void)
{
    NCS_HANDLE handle;
    NCS_RETURN result;
    char name[32];

    signal(SIGTERM, on_signal);
    if (chdir(getenv("QUORATE_SHARED_DIR")) != 0 || NCS_Register("standby", on_epoch, &handle) != 0)
        errx(1, "cannot register");
    snprintf(name, sizeof name, "pid%s", getenv("QUORATE_NODE"));
    dprintf(creat(name, 0644), "%d", getpid());
    do {
        result = ncs_timed_lock(handle, "job\n\xff", 6, 500);
    } while (result == NCS_TIMED_OUT && !stopping);
    if (result == NCS_SUCCESS && flock(creat("holder", 0644), LOCK_EX | LOCK_NB) != 0)
        creat("two-holders", 0644);
    while (result == NCS_SUCCESS && !stopping)
        sleep(1);
    unlink(name);
    return !stopping || NCS_Deregister(handle) != NCS_SUCCESS;
}
