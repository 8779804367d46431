/*
 * lose_node PROGRAM...: takes a program through the loss of a node. With the variable RESTARTS, the
 * program's corosync then restarts. The caller has to end the program. SCENARIO and ALLOW
 * are passed as options.
 */
#include <quorate.h>
#include <stdlib.h>
#include <unistd.h>

/*
 * Waits until the daemon in service.pid sleeps or has ended. If it has inherited its connection, the
 * cluster does not know it while it runs, and would not wait for it. Returns 0 on success.
 */
static int await_daemon(void)
{
    for (int attempt = 0; attempt < 5000; attempt++)
        if (system("test -s service.pid && ! grep -qs '^State:.[RD]' /proc/$(cat service.pid)/status") == 0)
            return 0;
    return -1;
}

int main(int count, char **arguments)
{
    const char *scenario = getenv("SCENARIO"), *word = getenv("ALLOW");
    const char *options[] = {scenario ? "--scenario" : "--nodes", scenario ? scenario : "3", word ? "--allow" : NULL, word, NULL};
    quorate_t *cluster = quorate_start_with(options);

    if (count < 2 || cluster == NULL || quorate_use_node(cluster, 1) != QUORATE_OK)
        return 2;
    if (fork() == 0)
        _exit(execvp(arguments[1], arguments + 1));
    if (quorate_wait_connected(cluster, 1, 1, 60000) || await_daemon())
        return 2;
    if (quorate_leave(cluster, 3) || quorate_wait_idle(cluster, 60000) || await_daemon())
        return 2;
    if (getenv("RESTARTS") && (quorate_restart(cluster, 1) || quorate_wait_idle(cluster, 60000)))
        return 2;
    return quorate_stop(cluster);
}
