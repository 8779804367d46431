/*
 * service [-b BUG] SHAPE: a classic daemon with a pidfile and syslog, which follows the membership.
 * With -DSDK it is built on libncssdk, and otherwise on libvotequorum.
 *
 * When a member is lost, it aborts with the BUG "loss", exits with 3 with "error", with -1 with
 * "minus", and with 0 with "quit", dies of SIGPIPE with "pipe", and sleeps for a day with "dozes".
 * Other bugs are "stop" (it aborts at SIGTERM), "start" (it exits with 3 before it connects)
 * and "evicted" (it does not register again after Members == 0). With "hang" it ignores SIGTERM, with
 * "resigns" it does not connect again, with "deaf" it reads no events, and with "overflow" it has
 * undefined behaviour when a member is lost. With "worker", a child crashes then.
 *
 * Some habits are no bugs: with "follows" it exits with 1 when corosync ends, with "slow" it connects
 * again after 40 seconds, and with "lingers" it takes 40 seconds to stop.
 */
#include <limits.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <syslog.h>
#include <unistd.h>

static const char *bug = "";
static char pidfile[4096];

static int is(const char *one, const char *other)
{
    return strcmp(one, other) == 0;
}

static void on_members(unsigned count)
{
    static unsigned before;
    int ends[2];

    syslog(LOG_INFO, "%u members", count);
    if (count < before && is(bug, "loss"))
        abort();
    if (count < before && (is(bug, "error") || is(bug, "quit")))
        exit(is(bug, "error") ? 3 : 0);
    if (count < before && is(bug, "minus"))
        exit(-1);
    if (count < before && is(bug, "pipe") && pipe(ends) == 0 && close(ends[0]) == 0)
        _exit(write(ends[1], "", 1) < 0);
    if (count < before && is(bug, "dozes"))
        sleep(86400);
    if (count < before && is(bug, "overflow"))
        syslog(LOG_INFO, "%d", INT_MAX + (int)count);
    if (count < before && is(bug, "worker")) {
        if (fork() == 0)
            raise(SIGSEGV);
        wait(NULL);
    }
    before = count;
}

#ifdef SDK
#include <ncssdk.h>

static NCS_HANDLE handle;
static atomic_int is_evicted;

static void on_epoch(NCS_HANDLE own, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
    on_members(__builtin_popcount(members));
    is_evicted = members == 0;
}

static void subscribe(void)
{
    is_evicted = 0;
    while (NCS_Register("service", on_epoch, &handle) != NCS_SUCCESS)
        sleep(1);
}

static void serve(void)
{
    while (!is_evicted || is(bug, "evicted"))
        sleep(1);
    NCS_Deregister(handle);
}
#else
#include <corosync/votequorum.h>

static votequorum_handle_t handle;

static void on_nodelist(votequorum_handle_t own, uint64_t context, votequorum_ring_id_t ring,
                        uint32_t count, uint32_t nodes[])
{
    on_members(count);
}

static void subscribe(void)
{
    votequorum_callbacks_t callbacks = {.votequorum_nodelist_notify_fn = on_nodelist};

    while (votequorum_initialize(&handle, &callbacks) != CS_OK)
        sleep(1);
    while (votequorum_trackstart(handle, 0, CS_TRACK_CHANGES) == CS_ERR_TRY_AGAIN)
        sleep(1);
}

static void serve(void)
{
    struct votequorum_info info;

    while (is(bug, "deaf") && votequorum_getinfo(handle, 0, &info) != CS_ERR_LIBRARY)
        sleep(1);
    if (!is(bug, "deaf"))
        votequorum_dispatch(handle, CS_DISPATCH_BLOCKING);
    votequorum_finalize(handle);
    if (is(bug, "follows"))
        exit(1);
    if (is(bug, "slow"))
        sleep(40);
    while (is(bug, "resigns"))
        pause();
}
#endif

static void on_sigterm(int number)
{
    if (is(bug, "stop"))
        abort();
    if (is(bug, "lingers"))
        sleep(40);
    _exit(unlink(pidfile) != 0);
}

static void write_pidfile(void)
{
    snprintf(pidfile, sizeof pidfile, "%s/service.pid", getenv("QUORATE_NODE_DIR"));
    FILE *file = fopen(pidfile, "w");
    if (file == NULL || fprintf(file, "%d\n", getpid()) < 0 || fclose(file) != 0)
        exit(2);
}

static void detach(void)
{
    if (daemon(0, 0) != 0)
        exit(2);
}

/* Starts a worker that ends with its master. */
static void start_worker(void)
{
    int lifeline[2];
    char byte;

    if (pipe(lifeline) == 0 && fork() == 0) {
        close(lifeline[1]);
        _exit(read(lifeline[0], &byte, 1));
    }
}

int main(int count, char **arguments)
{
    while (getopt(count, arguments, "b:") == 'b')
        bug = optarg;
    const char *shape = arguments[optind];

    if (is(shape, "connects-first"))
        subscribe();
    if (!is(shape, "foreground"))
        detach();
    if (is(shape, "forks-twice"))
        detach();
    for (int worker = 0; worker < 2 && is(shape, "master"); worker++)
        start_worker();
    if (is(bug, "start"))
        return 3;

    openlog("service", 0, LOG_DAEMON);
    write_pidfile();
    signal(SIGTERM, is(bug, "hang") ? SIG_IGN : on_sigterm);
    if (!is(shape, "connects-first"))
        subscribe();
    for (;; subscribe())
        serve();
}
