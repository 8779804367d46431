/*
 * An application on libncssdk that prints each call, result and callback, for check.py.
 *
 *   locks server   stays registered, waits for the lock "volume", and holds it for a long time
 *   locks holder   stays registered, waits for the lock "volume", and never releases it
 *   locks monitor  stays registered, and tries the lock "volume" without waiting
 *   locks job      registers every few seconds, works briefly under a lock, and deregisters
 *   locks crowd    is a job that registers at the same moment as all others of its kind
 *   locks daemon   forks a worker under the lock "volume", goes into the background, and starts over
 *   locks standby  waits for the lock "turn" about as long as another standby holds it
 *   locks observer runs `quorate status --locks`, and sometimes kills or stops that command
 *   locks fragile  is a server that often crashes in a new ring, and restarts with the same process id
 *
 * Each role registers again after an eviction, which is the callback with Members == 0.
 */
#define _GNU_SOURCE
#include <corosync/cmap.h>
#include <dlfcn.h>
#include <ncssdk.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/random.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { RETRY_MS = 1000, WORK_MS = 300, ROUND_MS = 2000, ROUNDS_PER_TERM = 10, JOB_PAUSE_MS = 6000 };
enum { CROWD_PERIOD_MS = 8000, WORKER_MS = 3000, TURN_PERIOD_MS = 4000, TURN_MS = 200 };
enum { LOOK_PAUSE_MS = 5000, LOOK_US = 6000, SYNCHRONIZATION_US = 900, RESTART_MS = 400 };

/* The other roles also run on releases that lack this function. */
#pragma weak ncs_timed_lock

/* A call that uses this much CPU time has not slept while it waited. */
static const clock_t SPIN_TIME = CLOCKS_PER_SEC;

static NCS_HANDLE handle;
static int eviction; /* an eventfd that is readable after an eviction */
static clock_t cpu_at_call;

/* Runs in a thread of the library. */
static void on_epoch(NCS_HANDLE own, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
    (void)own;
    printf("callback epoch=%u members=%#x failed=%#x master=%#x\n", epoch, members, failed, master);
    if (members == 0)
        eventfd_write(eviction, 1);
}

/* Sleeps, with -1 forever. Returns false as soon as this process is evicted. */
static bool stay(int milliseconds)
{
    struct pollfd evicted = { .fd = eviction, .events = POLLIN };

    return poll(&evicted, 1, milliseconds) <= 0;
}

static int about(int milliseconds)
{
    return milliseconds / 2 + rand() % milliseconds;
}

static void begin(const char *function, const char *key)
{
    printf("call %s %s\n", function, key);
    cpu_at_call = clock();
}

/* Prints the result of a call, and returns whether the call succeeded. */
static bool end(NCS_RETURN result)
{
    if (clock() - cpu_at_call > SPIN_TIME)
        puts("spun");
    if (result == NCS_SUCCESS)
        puts("return success");
    else if (result == NCS_TRYLOCK_HELD)
        puts("return held");
    else if (result == NCS_TIMED_OUT)
        puts("return timed-out");
    else if (result == NCS_NOT_MEMBER)
        puts("return not-member");
    else
        printf("return error-%u\n", result);
    return result == NCS_SUCCESS;
}

static bool join(void)
{
    begin("NCS_Register", "");
    return end(NCS_Register("locks", on_epoch, &handle));
}

static bool lock(const char *key)
{
    begin("NCS_Lock", key);
    return end(NCS_Lock(handle, key, strlen(key)));
}

static bool try_lock(const char *key)
{
    UINT32 holder;

    begin("NCS_TryLock", key);
    return end(NCS_TryLock(handle, key, strlen(key), &holder));
}

static void unlock(const char *key)
{
    begin("NCS_UnLock", key);
    end(NCS_UnLock(handle, key, strlen(key)));
}

static void query(void)
{
    UINT32 epoch, members;

    begin("NCS_Query_Epoch", "");
    if (end(NCS_Query_Epoch(handle, &epoch, &members)))
        printf("queried epoch=%u members=%#x\n", epoch, members);
}

static void leave(void)
{
    begin("NCS_Deregister", "");
    end(NCS_Deregister(handle));
}

static void server(void)
{
    while (lock("volume")) {
        for (int round = 0; round < ROUNDS_PER_TERM && stay(about(ROUND_MS)); round++) {
            query();
            if (try_lock("report"))
                unlock("report");
        }
        unlock("volume");
    }
    /* A call can fail before the callback of the eviction has run. */
    stay(-1);
    leave();
}

static void holder(void)
{
    lock("volume");
    stay(-1);
    leave();
}

static void monitor(void)
{
    while (stay(about(ROUND_MS))) {
        if (try_lock("volume"))
            unlock("volume");
    }
    query();
    leave();
}

static void job(void)
{
    /* NCS_Deregister releases this lock. */
    try_lock("volume");
    if (lock("report")) {
        stay(about(WORK_MS));
        query();
        unlock("report");
    }
    leave();
}

/* The registered process exits with its lock, and two of its children outlive it. */
static void daemonize(void)
{
    if (lock("volume"))
        stay(about(ROUND_MS));
    if (fork() == 0) {
        poll(NULL, 0, WORKER_MS);
        _exit(0);
    }
    /* Keeps callbacks from printing until this process has ended. The child's stdout is unlocked. */
    flockfile(stdout);
    puts("exiting");
    if (daemon(1, 1) < 0) {
        perror("daemon");
        exit(1);
    }
    stay(about(ROUND_MS));
}

/* Sleeps until the next multiple of a period, as stay() does. */
static bool stay_until_next(int period_ms)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return stay(period_ms - (now.tv_sec * 1000 + now.tv_nsec / 1000000) % period_ms);
}

/* All standbys ask at once, so the limit of the second ends just as the first unlocks. */
static void standby(void)
{
    while (stay_until_next(TURN_PERIOD_MS)) {
        begin("ncs_timed_lock", "turn");
        if (end(ncs_timed_lock(handle, "turn", 4, TURN_MS + rand() % 4))) {
            stay(TURN_MS);
            unlock("turn");
        }
    }
    leave();
}

/* A search would rarely hit the milliseconds in which the command is in the group. */
static void look(void)
{
    int status, fate = rand() % 4;

    puts("looks");
    pid_t command = fork();
    if (command == 0) {
        execlp("quorate", "quorate", "status", "--locks", NULL);
        _exit(127);
    }
    if (command < 0)
        exit(1);
    usleep(rand() % LOOK_US);
    if (fate == 0)
        kill(command, SIGKILL);
    if (fate == 1) {
        puts("signals SIGSTOP");
        kill(command, SIGSTOP);
        stay(about(2 * LOOK_PAUSE_MS));
        puts("signals SIGCONT");
        kill(command, SIGCONT);
    }
    waitpid(command, &status, 0);
    puts("looked");
    if (WIFEXITED(status) && WEXITSTATUS(status) > 2)
        abort();
}

/* Executing the program closes its connections as a crash does, and keeps its id as a container does. */
static void on_ring(cmap_handle_t map, cmap_track_handle_t track, int32_t event, const char *key,
                    struct cmap_notify_value new_value, struct cmap_notify_value old_value, void *name)
{
    (void)map, (void)track, (void)event, (void)key, (void)new_value, (void)old_value;
    if (rand() % 2)
        return;
    usleep(rand() % SYNCHRONIZATION_US);
    flockfile(stdout);
    puts("exiting");
    execl("./locks", "./locks", name, NULL);
    abort();
}

/* Corosync changes these keys when it installs a ring, before the ring synchronizes. */
static void *crash_in_new_rings(void *name)
{
    const int changes = CMAP_TRACK_PREFIX | CMAP_TRACK_ADD | CMAP_TRACK_MODIFY;
    cmap_track_handle_t track;
    cmap_handle_t map;

    for (;; poll(NULL, 0, RETRY_MS)) {
        if (cmap_initialize(&map) != CS_OK)
            continue;
        if (cmap_track_add(map, "runtime.members.", changes, on_ring, name, &track) == CS_OK)
            cmap_dispatch(map, CS_DISPATCH_BLOCKING);
        cmap_finalize(map);
    }
    return NULL;
}

static void wait_for_restart(void)
{
    stay(about(RESTART_MS));
}

static void wait_for_crowd(void)
{
    stay_until_next(CROWD_PERIOD_MS);
}

static void wait_for_job(void)
{
    stay(about(JOB_PAUSE_MS));
}

static const struct role {
    const char *name;
    /* Precedes each attempt to register. Without it, only a refused attempt causes a pause. */
    void (*wait)(void);
    /* Uses one registration, and ends it. */
    void (*work)(void);
} roles[] = {
    { "server", NULL, server },       { "monitor", NULL, monitor },  { "job", wait_for_job, job },
    { "crowd", wait_for_crowd, job }, { "daemon", NULL, daemonize }, { "standby", NULL, standby },
    { "observer", NULL, look },       { "fragile", wait_for_restart, server },
    { "holder", NULL, holder },       { NULL, NULL, NULL },
};

int main(int argc, char **argv)
{
    const char *name = argc == 2 ? argv[1] : "";
    const struct role *role = roles;
    eventfd_t evictions;
    unsigned seed;
    Dl_info library;
    pthread_t watcher;

    while (role->name && strcmp(role->name, name) != 0)
        role++;
    if (!role->name) {
        fputs("usage: locks server|holder|monitor|job|crowd|daemon|standby|observer|fragile\n", stderr);
        return 2;
    }
    eviction = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (eviction < 0 || getrandom(&seed, sizeof seed, 0) < 0) {
        perror("locks");
        return 1;
    }
    srand(seed);
    if (dladdr(dlsym(RTLD_NEXT, "NCS_Register"), &library))
        printf("library %s\n", library.dli_fname);

    if (role->wait == wait_for_restart && pthread_create(&watcher, NULL, crash_in_new_rings, argv[1]) != 0)
        abort();
    /* The observer never registers. */
    while (role->work == look && stay(about(LOOK_PAUSE_MS)))
        look();
    for (;;) {
        if (role->wait)
            role->wait();
        if (join())
            role->work();
        else if (!role->wait)
            stay(about(RETRY_MS));
        eventfd_read(eviction, &evictions);
    }
}
