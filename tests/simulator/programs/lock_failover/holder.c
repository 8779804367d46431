/*
 * Registers again and again, and waits for a lock. The shared file stateN says what it has last seen.
 * It creates the shared file `wrong` if it gets the lock while another process has it, or notices a
 * child. As a subreaper, it would also get the orphans of the library. While the shared file `not_yet`
 * exists, it does not ask for the lock.
 */
#include <fcntl.h>
#include <ncssdk.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

static _Atomic int is_evicted;
static int witness;
/* So long that a firewall can tell a request from corosync's token. */
static const char key[] = "a key with thirty-two characters";

static void say(const char *state)
{
    char name[32];

    snprintf(name, sizeof name, "state%s", getenv("QUORATE_NODE"));
    int file = creat(name, 0644);
    dprintf(file, "%s\n", state);
    close(file);
    puts(state);
}

static void fail(int number)
{
    creat("wrong", 0644);
}

static void on_epoch(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
    if (members == 0) {
        flock(witness, LOCK_UN);
        is_evicted = 1;
    }
}

int main(void)
{
    NCS_HANDLE handle;
    UINT32 limit = getenv("LIMIT_MS") ? atoi(getenv("LIMIT_MS")) : 200;

    setlinebuf(stdout);
    signal(SIGCHLD, fail);
    if (prctl(PR_SET_CHILD_SUBREAPER, 1) != 0 || chdir(getenv("QUORATE_SHARED_DIR")) != 0)
        return 1;
    witness = creat("witness", 0644);
    for (;; sleep(1)) {
        is_evicted = 0;
        if (NCS_Register("holder", on_epoch, &handle) != NCS_SUCCESS) {
            say("refused");
            continue;
        }
        say("waits");
        while (access("not_yet", F_OK) == 0)
            usleep(5000);
        while (!is_evicted && ncs_timed_lock(handle, key, sizeof key - 1, limit) != NCS_SUCCESS) {
            if (wait(NULL) >= 0)
                fail(0);
        }
        if (!is_evicted) {
            if (flock(witness, LOCK_EX | LOCK_NB) != 0)
                fail(0);
            say("holds");
        }
        while (!is_evicted)
            usleep(100000);
        say("evicted");
        NCS_Deregister(handle);
    }
}
