/* Prints what a test without the preload library sees of children that sleep. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <corosync/votequorum.h>
#include <quorate.h>

static uint64_t milliseconds(const quorate_t *cluster)
{
    uint64_t us = 0;

    quorate_get_time_us(cluster, &us);
    return us / 1000;
}

/* Connects, and sleeps for a minute in real time once corosync has ended. */
static pid_t fork_sleeper(void)
{
    votequorum_handle_t handle;
    pid_t child = fork();

    if (child == 0) {
        votequorum_initialize(&handle, NULL);
        votequorum_dispatch(handle, CS_DISPATCH_BLOCKING);
        _exit(sleep(60));
    }
    return child;
}

int main(int count, char **options)
{
    quorate_t *cluster = count > 1 ? quorate_start_with((const char *const *)options + 1) : quorate_start(3);
    uint64_t before = milliseconds(cluster);

    setvbuf(stdout, NULL, _IOLBF, 0);
    quorate_use_node(cluster, 1);
    printf("a child's sleep ends with %d\n", system("sleep 0.2"));
    printf("after %u ms\n", (unsigned)(milliseconds(cluster) - before));

    pid_t child = fork_sleeper();
    quorate_wait_connected(cluster, 1, 1, 60000);
    quorate_restart(cluster, 1);
    while (quorate_wait_idle(cluster, 300) == QUORATE_ERR_TIMEOUT)
        ;
    quorate_kill(cluster, 2);
    printf("no verdict: %d\n", quorate_stop(cluster) == QUORATE_ERR_UNTESTED);
    kill(child, SIGKILL);
    return 0;
}
