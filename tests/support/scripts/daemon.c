/* A member of the cluster. The macros ON_NO_QUORUM and ON_NO_COROSYNC are its bugs. */
#include <corosync/quorum.h>
#include <signal.h>
#include <stdlib.h>
#include <syslog.h>
#include <unistd.h>

static int *volatile nowhere;
static void (*volatile no_function)(void);

static void drop_lease(void) { *nowhere = 1; }
static void drop_session(void) { *nowhere = 2; }
static void die(void) { abort(); }

/* An exit after this is no longer excused by the loss of corosync. */
static void reconnect(void)
{
    quorum_handle_t handle;
    uint32_t type;

    while (quorum_initialize(&handle, NULL, &type) != CS_OK)
        sleep(1);
}

static void raise_again(int number)
{
    signal(number, SIG_DFL);
    raise(number);
}

static void on_quorum(quorum_handle_t handle, uint32_t quorate, uint64_t ring, uint32_t count, uint32_t *nodes)
{
    if (!quorate) {
        ON_NO_QUORUM;
    }
}

int main(void)
{
    quorum_callbacks_t callbacks = {on_quorum};
    quorum_handle_t handle;
    uint32_t type;

    /* Holds all runs once a failure is stored, so that the test can interrupt the search there. */
    if (access("hold", F_OK) == 0 && system("grep -qs step finds/*-unshrunk/scenario.toml found.toml") == 0) {
        system("touch held");
        while (access("hold", F_OK) == 0) {
        }
    }
    for (;; sleep(1)) {
        if (quorum_initialize(&handle, &callbacks, &type) == CS_OK) {
            if (quorum_trackstart(handle, CS_TRACK_CHANGES) == CS_OK) {
                quorum_dispatch(handle, CS_DISPATCH_BLOCKING);
                ON_NO_COROSYNC;
            }
            quorum_finalize(handle);
        }
    }
}
