/*
 * Tests an unmodified program in simulated clusters. On SIGTERM the program must check itself and exit
 * with 0 if it is in the correct state, as guard.c does. It must reconnect after corosync has restarted.
 *
 *   cc executable_test.c $(pkg-config --cflags --libs quorate) -o executable_test
 *   ./executable_test ./guard
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* kill */
#endif
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <quorate.h>

#define TIMEOUT_MS 60000
#define POLL_MS 1000

/* The program under test; 0 if it is not running. */
static pid_t program;

#define CHECK(call) \
    do { \
        if ((call) != QUORATE_OK) { \
            fail(quorate_error_text()); \
        } \
    } while (0)

static void fail(const char *why)
{
    fprintf(stderr, "%s\n", why);
    if (program > 0) {
        kill(program, SIGKILL);
    }
    exit(2);
}

/* Waits until the program has connected, so that it receives what happens next, or has exited. */
static void wait_connected(quorate_t *cluster)
{
    int status = 0;

    for (int ms = 0; quorate_wait_connected(cluster, 1, 1, POLL_MS) != QUORATE_OK; ms += POLL_MS) {
        if (waitpid(program, &status, WNOHANG) == program) {
            program = 0;
            fprintf(stderr, "the program exited with %d\n",
                    WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
            return;
        }
        if (ms >= TIMEOUT_MS) {
            fail(quorate_error_text());
        }
    }
}

/* Faults in a cluster of three nodes, with the program on node 1. */
static void kill_peers(quorate_t *cluster)
{
    CHECK(quorate_kill(cluster, 2));
    CHECK(quorate_kill(cluster, 3));
}

static void partition(quorate_t *cluster)
{
    CHECK(quorate_partition(cluster, "1 2,3"));
}

static void partition_and_heal(quorate_t *cluster)
{
    partition(cluster);
    CHECK(quorate_wait_idle(cluster, TIMEOUT_MS));
    CHECK(quorate_heal(cluster));
}

static void restart_corosync(quorate_t *cluster)
{
    CHECK(quorate_restart(cluster, 1));
    wait_connected(cluster);
}

static void start(quorate_t *cluster, char **words)
{
    CHECK(quorate_use_node(cluster, 1));
    program = fork();
    if (program == 0) {
        execvp(words[0], words);
        perror(words[0]);
        _exit(127);
    }
    if (program < 0) {
        fail("fork failed");
    }
    wait_connected(cluster);
}

/* Whether the program is still running and exits with 0 on SIGTERM. */
static bool exits_successfully(const char *name)
{
    int status = 0;
    bool ended = program > 0 && kill(program, SIGTERM) == 0 && waitpid(program, &status, 0) > 0;
    bool success = ended && WIFEXITED(status) && WEXITSTATUS(status) == 0;

    program = 0;
    printf("%s: %s\n", name, success ? "passed" : "FAILED");
    return success;
}

int main(int count, char **words)
{
    const struct {
        const char *name;
        void (*inject)(quorate_t *cluster);
    } cases[] = {
        {"no fault", NULL},
        {"other nodes crash", kill_peers},
        {"partition", partition},
        {"partition heals", partition_and_heal},
        {"corosync restarts", restart_corosync},
    };
    bool passed = true;

    if (count < 2) {
        fprintf(stderr, "usage: %s PROGRAM [ARGUMENT]...\n", words[0]);
        return 2;
    }
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        quorate_t *cluster = quorate_start(3);

        if (!cluster) {
            fail(quorate_error_text());
        }
        start(cluster, words + 1);
        if (cases[i].inject) {
            cases[i].inject(cluster);
        }
        /* Returns when the program has processed all events and is blocked. */
        CHECK(quorate_wait_idle(cluster, TIMEOUT_MS));
        passed = exits_successfully(cases[i].name) && passed;
        CHECK(quorate_stop(cluster));
    }
    return passed ? 0 : 1;
}
