/*
 * any_moment SEED START HABIT: a test that changes its cluster, waits and stops at random, beside a
 * daemon on node 1. The daemon keeps the file "serving" while it has quorum, and sleeps between two
 * attempts to connect.
 *
 * START is "exec" for a daemon in virtual time. It is "fork", or "bare" for an exec without the
 * preload library, for one in real time. The HABITs "prompt" and "ticks", which polls with a timer,
 * are correct. A "careless" daemon serves without quorum, and one that "resigns" stays away once it
 * has lost corosync.
 *
 * The status is 0 for a pass, 1 for a failure of the daemon, and 2 for any other error.
 */
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <corosync/votequorum.h>
#include <quorate.h>

#define LIMIT_MS 60000

static const char *habit;
static quorate_t *cluster;
static bool has_failed;

static bool is(const char *word, const char *other)
{
    return strcmp(word, other) == 0;
}

static void serve(bool is_on)
{
    if (is_on)
        fclose(fopen("serving", "w"));
    else
        unlink("serving");
}

static void on_quorum(votequorum_handle_t handle, uint64_t context, uint32_t quorate, uint32_t count,
                      votequorum_node_t nodes[])
{
    (void)handle, (void)context, (void)count, (void)nodes;
    if (quorate || !is(habit, "careless"))
        serve(quorate);
}

static void dispatch(votequorum_handle_t handle)
{
    struct pollfd events = {.events = POLLIN};
    cs_error_t result = votequorum_fd_get(handle, &events.fd);

    while (result == CS_OK && !(events.revents & POLLHUP)) {
        poll(&events, 1, is(habit, "ticks") ? 700 : -1);
        result = votequorum_dispatch(handle, CS_DISPATCH_ALL);
    }
}

static void run_daemon(unsigned pause_ms)
{
    votequorum_callbacks_t callbacks = {.votequorum_quorum_notify_fn = on_quorum};
    votequorum_handle_t handle;

    for (;; usleep(1000 * pause_ms)) {
        if (votequorum_initialize(&handle, &callbacks) != CS_OK)
            continue;
        if (votequorum_trackstart(handle, 0, CS_TRACK_CHANGES) == CS_OK)
            dispatch(handle);
        serve(false);
        votequorum_finalize(handle);
        while (is(habit, "resigns"))
            pause();
    }
}

static void must(quorate_error_t result)
{
    if (result != QUORATE_OK) {
        puts(quorate_error_text());
        exit(2);
    }
}

/* The cluster refuses an operation that its state does not allow. */
static void may(quorate_error_t result)
{
    if (result != QUORATE_ERR_STATE && result != QUORATE_ERR_INVALID)
        must(result);
}

static void wait_and_compare(void)
{
    quorate_node_t node;

    must(quorate_wait_idle(cluster, LIMIT_MS));
    must(quorate_get_node(cluster, 1, &node));
    bool serves = access("serving", F_OK) == 0;
    if (node.running != QUORATE_PAUSED && serves != (quorate_is_quorate(cluster, 1) == 1)) {
        printf("the daemon %s\n", serves ? "serves without quorum" : "does not serve");
        has_failed = true;
    }
}

static void act_at_random(int count)
{
    static const char *const groups[] = {"1 2,3", "1,2 3", "1 2 3"};

    while (count-- > 0) {
        uint32_t node = rand() % 2 ? 1 : 2 + rand() % 2;

        switch (rand() % 13) {
        case 0: may(quorate_kill(cluster, node)); break;
        case 1: may(quorate_up(cluster, node)); break;
        case 2: may(quorate_restart(cluster, node)); break;
        case 3: may(quorate_leave(cluster, node)); break;
        case 4: may(quorate_pause(cluster, node)); break;
        case 5: may(quorate_resume(cluster, node)); break;
        case 6: may(quorate_partition(cluster, groups[rand() % 3])); break;
        case 7: may(quorate_heal(cluster)); break;
        case 8: may(quorate_step(cluster)); break;
        case 9: must(quorate_advance_ms(cluster, 1u << rand() % 18)); break;
        case 10: usleep(rand() % 20000); break;
        default: wait_and_compare();
        }
    }
}

/* A broken daemon shows its bug in these steps, unless it sleeps through them. */
static void expose_bugs(void)
{
    may(quorate_heal(cluster));
    for (uint32_t node = 1; node <= 3; node++)
        may(quorate_resume(cluster, node));
    wait_and_compare();
    for (uint32_t node = 1; node <= 3; node++)
        may(quorate_up(cluster, node));
    wait_and_compare();
    must(quorate_restart(cluster, 1));
    wait_and_compare();
    must(quorate_partition(cluster, "1 2,3"));
    wait_and_compare();
}

int main(int count, char **words)
{
    if (count != 4)
        return 2;
    const char *start = words[2];

    habit = words[3];
    if (is(words[1], "daemon"))
        run_daemon(is(start, "exec") ? 3000 : 100);
    srand(atoi(words[1]));
    serve(false);
    cluster = quorate_start(3);
    must(quorate_use_node(cluster, 1));
    pid_t child = fork();
    if (child == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (is(start, "fork"))
            run_daemon(100);
        if (is(start, "bare"))
            unsetenv("LD_PRELOAD");
        _exit(execl(words[0], words[0], "daemon", start, habit, NULL));
    }
    must(quorate_wait_connected(cluster, 1, 1, LIMIT_MS));
    act_at_random(rand() % 12);
    expose_bugs();
    act_at_random(rand() % 8);
    if (rand() % 2)
        may(quorate_restart(cluster, 1));
    quorate_error_t verdict = quorate_stop(cluster);
    if (verdict != QUORATE_ERR_FAILED)
        must(verdict);
    return has_failed || verdict == QUORATE_ERR_FAILED;
}
