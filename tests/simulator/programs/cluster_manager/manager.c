/* Starts a resource in the background. At SIGTERM it takes 11 s to hand over, and then stops the resource. */
#include <corosync/quorum.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

int main(void)
{
    quorum_handle_t handle;
    uint32_t type;
    sigset_t term;
    int number;

    if (system("sleep 100000 & echo $! > resource") != 0) {
        return 2;
    }
    sigemptyset(&term);
    sigaddset(&term, SIGTERM);
    sigprocmask(SIG_BLOCK, &term, NULL);
    while (quorum_initialize(&handle, NULL, &type) != CS_OK) {
        usleep(100000);
    }
    sigwait(&term, &number);
    quorum_finalize(handle);
    sleep(11);
    return system("kill $(cat resource) && echo the resource was alive") != 0;
}
