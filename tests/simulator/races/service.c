/*
 * A replicated table of counters on libcpg, with races that can be switched on.
 *
 *     cc -O2 -o service service.c -lcpg -pthread [-DBUG_NAME]
 *
 * Each worker of each node owns a counter. A message is a table, which the receivers merge into theirs by
 * keeping the larger numbers. So a message may be lost, and any table may be sent after a membership change.
 *
 *   dispatcher  connects to corosync, applies messages, and ends the request of a message that has come back
 *   timer       queues jobs, and ends requests that get no answer
 *   workers     send a message and wait for it, or fork a helper that writes a snapshot
 *   main        reaps the helper, and exits on SIGTERM
 *   watchdog    notices that the timer stands still
 *
 * Without a macro the service is correct under every schedule. Each BUG_ macro plants one race, which needs a
 * thread to be held at a lock, an unlock, a condition signal, a fork or a call of corosync. It does not show
 * while each thread runs until it blocks. A violation prints a line and aborts.
 */
#include <err.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <corosync/cpg.h>

#define MAX_NODE 7
#define WORKERS 3
#define TICK_MS 1000
#define RETRY_MS 500
#define SNAPSHOT_AFTER 8 /* answered requests */

/* Limits count ticks and do not read a clock, so that time under SIGSTOP does not count. */
#define REQUEST_TICKS 3
#define HANG_TICKS 15

#define report(format, ...) printf(format "\n", ##__VA_ARGS__)
#define violation(format, ...) (report("violation: " format, ##__VA_ARGS__), abort())

enum job { UPDATE, SNAPSHOT };

struct table {
    uint32_t counters[MAX_NODE + 1][WORKERS];
};

struct message {
    uint32_t number; /* rises with each attempt of this process to send */
    uint32_t view;   /* not 0: the whole table, announced to the members of this view */
    struct table table;
};

struct request {
    enum { UNUSED, PENDING, ANSWERED, EXPIRED } state;
    uint32_t number;
    unsigned age; /* ticks in this state */
    pthread_cond_t ended;
};

/* send_lock and table_lock come before state_lock. No thread sleeps while it holds one of them. */
static pthread_mutex_t send_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_mutex_t table_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_mutex_t state_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t job_queued = PTHREAD_COND_INITIALIZER;
static pthread_cond_t handle_released = PTHREAD_COND_INITIALIZER;
static pthread_cond_t helper_reaped = PTHREAD_COND_INITIALIZER;

/* Under table_lock. */
static struct table table;

/* Under state_lock. */
static struct {
    bool connected;
    cpg_handle_t handle;
    unsigned handle_users;
    size_t members;
    uint32_t view, announced_view;
    uint32_t last_number, last_registered;
    struct request requests[WORKERS];
    enum job jobs[WORKERS];
    unsigned next_job, job_count, busy_workers;
    unsigned answers; /* since the last snapshot */
    pid_t helper;
} state;

static unsigned self; /* set once, before the first job */
static atomic_uint ticks;
static char snapshot_path[PATH_MAX];

static void lock(pthread_mutex_t *mutex) { pthread_mutex_lock(mutex); }
static void unlock(pthread_mutex_t *mutex) { pthread_mutex_unlock(mutex); }
static void sleep_ms(int milliseconds) { poll(NULL, 0, milliseconds); }

static struct table copy_table(void)
{
    lock(&table_lock);
    struct table copy = table;
    unlock(&table_lock);
    return copy;
}

/* The next two functions require state_lock. */
static void register_request(struct request *request, uint32_t number)
{
    request->state = PENDING;
    request->age = 0;
    request->number = state.last_registered = number;
}

static void end_request(struct request *request, bool answered)
{
    request->state = answered ? ANSWERED : EXPIRED;
    request->age = 0;
    pthread_cond_signal(&request->ended);
}

/* One attempt. After CS_OK the request is registered. */
static cs_error_t send_message(struct request *request, struct message *message)
{
    struct iovec part = {.iov_base = message, .iov_len = sizeof *message};
    cs_error_t result = CS_ERR_LIBRARY;

#ifdef BUG_UNLOCKED_SEND
    /* Kind of fix: serialize the threads that send on one handle. */
    (void)send_lock;
#else
    lock(&send_lock);
#endif
    lock(&state_lock);
    if (state.connected) {
        cpg_handle_t handle = state.handle;

        state.handle_users++;
        message->number = ++state.last_number;
#ifndef BUG_LATE_WAITER
        register_request(request, message->number);
#endif
        unlock(&state_lock);
        result = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1);
        if (result == CS_ERR_BAD_HANDLE) {
            violation("a message was sent on a finalized handle");
        }
        lock(&state_lock);
#ifdef BUG_LATE_WAITER
        /* Kind of fix: register the waiter before its request is sent. */
        register_request(request, message->number);
#endif
        if (result != CS_OK) {
            request->state = UNUSED;
        }
        if (--state.handle_users == 0 && !state.connected) {
            pthread_cond_signal(&handle_released);
        }
    }
    unlock(&state_lock);
#ifndef BUG_UNLOCKED_SEND
    unlock(&send_lock);
#endif
    return result;
}

/* True if the message has come back and was applied. */
static bool replicate(struct request *request, struct message *message)
{
    cs_error_t result;

    while ((result = send_message(request, message)) != CS_OK) {
        sleep_ms(RETRY_MS);
        if (result != CS_ERR_TRY_AGAIN) {
            return false;
        }
    }
    lock(&state_lock);
    while (request->state == PENDING) {
#ifdef BUG_LOST_WAKEUP
        /* Kind of fix: keep the mutex from the test of a condition until the wait. */
        unlock(&state_lock);
        fflush(stdout);
        lock(&state_lock);
#endif
        pthread_cond_wait(&request->ended, &state_lock);
    }
    bool answered = request->state == ANSWERED;

    request->state = UNUSED;
    state.answers += answered;
    if (!answered && message->view != 0) {
        state.view++; /* asks for another announcement */
    }
    unlock(&state_lock);
    return answered;
}

/* The first worker that comes here in a view puts the whole table into its message. */
static void add_announcement(struct message *message)
{
    lock(&state_lock);
    bool due = state.announced_view != state.view;

    if (due) {
        unlock(&state_lock);
        message->table = copy_table();
        lock(&state_lock);
        /* Kind of fix: test again after the mutex was released. */
#ifndef BUG_CHECK_THEN_ACT
        due = state.announced_view != state.view;
#endif
    }
    if (due) {
        message->view = state.announced_view = state.view;
    }
    unlock(&state_lock);
}

static void update(unsigned worker)
{
    struct message message = {0};
    uint32_t value = copy_table().counters[self][worker] + 1;

    add_announcement(&message);
    message.table.counters[self][worker] = value;
    if (!replicate(&state.requests[worker], &message)) {
        return;
    }
    if (copy_table().counters[self][worker] < value) {
        violation("an acknowledged update is not in the table");
    }
    if (value % 5 == 0) {
        report("worker %u: counts %u", worker, value);
    }
}

/* The child of a process with threads may only call functions that are safe in a signal handler. */
static _Noreturn void run_helper(const char *text, int length, int pipe_fd)
{
    int file = open(snapshot_path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    bool written = file >= 0 && write(file, text, length) == length;

    _exit(write(pipe_fd, &written, sizeof written) != sizeof written);
}

static void snapshot(unsigned worker)
{
    char text[64];
    unsigned long sum = 0;
    bool written = false;
    int ends[2];

#ifdef BUG_LOCK_ORDER
    /* Kind of fix: take two mutexes in the same order everywhere. */
    lock(&state_lock);
    lock(&table_lock);
#else
    lock(&table_lock);
    lock(&state_lock);
#endif
    for (unsigned node = 0; node <= MAX_NODE; node++) {
        for (unsigned i = 0; i < WORKERS; i++) {
            sum += table.counters[node][i];
        }
    }
    int length = snprintf(text, sizeof text, "members %zu\nsum %lu\n", state.members, sum);

    unlock(&table_lock);
    if (pipe(ends) != 0) {
        err(1, "pipe");
    }
#ifdef BUG_EARLY_CHILD
    /* Kind of fix: keep the reaper out until the pid of the child is stored. */
    unlock(&state_lock);
#endif
    pid_t pid = fork();

    if (pid < 0) {
        err(1, "fork");
    } else if (pid == 0) {
        run_helper(text, length, ends[1]);
    }
#ifdef BUG_EARLY_CHILD
    lock(&state_lock);
#endif
    state.helper = pid;
    while (state.helper != 0) {
        pthread_cond_wait(&helper_reaped, &state_lock);
    }
    unlock(&state_lock);
    close(ends[1]);
    if (read(ends[0], &written, sizeof written) == sizeof written && written) {
        report("worker %u: snapshot with sum %lu", worker, sum);
    }
    close(ends[0]);
}

static void *run_worker(void *argument)
{
    unsigned worker = (uintptr_t)argument;

    lock(&state_lock);
    for (;;) {
#ifdef BUG_IF_WAIT
        /* Kind of fix: wait in a loop, because another thread may have taken the job. */
        if (state.next_job == state.job_count) {
#else
        while (state.next_job == state.job_count) {
#endif
            pthread_cond_wait(&job_queued, &state_lock);
        }
        if (state.next_job == state.job_count) {
            violation("a worker takes a job from the empty queue");
        }
        enum job job = state.jobs[state.next_job++];

        state.busy_workers++;
        unlock(&state_lock);
        (job == UPDATE ? update : snapshot)(worker);
        lock(&state_lock);
        state.busy_workers--;
    }
    return NULL;
}

/* Stands in for clients. A batch waits for the one before it, so there is at most one helper. */
static void queue_jobs(void)
{
    unsigned count = 0;

    lock(&state_lock);
    if (state.connected && state.busy_workers == 0 && state.next_job == state.job_count) {
        state.jobs[count++] = UPDATE;
        state.jobs[count++] = UPDATE;
        if (state.answers >= SNAPSHOT_AFTER) {
            state.answers = 0;
            state.jobs[count++] = SNAPSHOT;
        }
        state.next_job = 0;
        state.job_count = count;
    }
    unlock(&state_lock);
    while (count-- > 0) {
        pthread_cond_signal(&job_queued);
    }
}

/* Runs at each tick until the request has ended. Requires state_lock. */
static void on_request_timer(struct request *request)
{
    if (request->state != PENDING) {
        violation("the timer of a request runs after it was cancelled");
    }
    if (++request->age > REQUEST_TICKS) {
        report("timer: message %u has no answer", request->number);
        end_request(request, false);
    }
}

static void *run_timer(void *unused)
{
    for (;;) {
        sleep_ms(TICK_MS);
        queue_jobs();
        lock(&state_lock);
        for (struct request *request = state.requests; request < state.requests + WORKERS; request++) {
            if (request->state == PENDING) {
#ifdef BUG_TIMER_CANCEL
                /* Kind of fix: do not run a timer that was cancelled after it had been picked. */
                unlock(&state_lock);
                lock(&state_lock);
#endif
                on_request_timer(request);
            } else if (request->state != UNUSED && ++request->age > HANG_TICKS) {
                violation("a worker sleeps although its request has ended");
            }
        }
        unlock(&state_lock);
        if (++ticks % 10 == 0) {
            report("timer: tick %u", ticks);
        }
    }
    return unused;
}

/* The timer never waits for corosync, nor for a mutex that is held during a call of it. */
static void *run_watchdog(void *unused)
{
    for (;;) {
        unsigned before = ticks;

        for (int i = 0; i < 3; i++) {
            sleep_ms(HANG_TICKS * TICK_MS / 3);
        }
        if (ticks == before) {
            violation("the timer is deadlocked");
        }
    }
    return unused;
}

/* A message of this process has come back. Its request may have expired. */
static void acknowledge(const struct message *message)
{
    static uint32_t last_number, last_view;

    if (message->number <= last_number) {
        violation("messages arrive in another order than that of their numbers");
    }
    last_number = message->number;
    if (message->view != 0) {
        if (message->view == last_view) {
            violation("a view was announced twice");
        }
        last_view = message->view;
    }
    lock(&state_lock);
    if (message->number > state.last_registered) {
        violation("an answer has arrived before its waiter");
    }
    for (struct request *request = state.requests; request < state.requests + WORKERS; request++) {
        if (request->state == PENDING && request->number == message->number) {
            end_request(request, true);
        }
    }
    unlock(&state_lock);
}

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t sender, uint32_t pid,
                       void *bytes, size_t size)
{
    const struct message *message = bytes;
    bool own = sender == self && pid == (uint32_t)getpid();

    if (size != sizeof *message) {
        violation("a message is damaged");
    }
#ifdef BUG_EARLY_ACK
    /* Kind of fix: complete a request only when its result is visible. */
    if (own) {
        acknowledge(message);
        own = false;
    }
#endif
    lock(&table_lock);
    for (unsigned node = 0; node <= MAX_NODE; node++) {
        for (unsigned i = 0; i < WORKERS; i++) {
            if (table.counters[node][i] < message->table.counters[node][i]) {
                table.counters[node][i] = message->table.counters[node][i];
            }
        }
    }
    if (own) {
        acknowledge(message);
    }
    unlock(&table_lock);
}

static void on_group(cpg_handle_t handle, const struct cpg_name *group,
                     const struct cpg_address *members, size_t member_count,
                     const struct cpg_address *left, size_t left_count,
                     const struct cpg_address *joined, size_t joined_count)
{
    lock(&state_lock);
    state.members = member_count;
    state.view++;
    unlock(&state_lock);
    report("dispatcher: %zu members", member_count);
}

/* Returns when corosync has ended. No other thread uses the handle then. */
static void serve(cpg_handle_t handle)
{
    static const struct cpg_name group = {.length = 5, .value = "races"};
    struct pollfd events = {.events = POLLIN};
    cs_error_t result;

    if (cpg_fd_get(handle, &events.fd) != CS_OK || (self == 0 && cpg_local_get(handle, &self) != CS_OK)) {
        return;
    }
    if (self > MAX_NODE) {
        errx(2, "the node id is above %d", MAX_NODE);
    }
    while ((result = cpg_join(handle, &group)) == CS_ERR_TRY_AGAIN) {
        sleep_ms(RETRY_MS);
    }
    if (result != CS_OK) {
        return;
    }
    lock(&state_lock);
    state.handle = handle;
    state.connected = true;
    unlock(&state_lock);
    do {
        poll(&events, 1, -1);
    } while (cpg_dispatch(handle, CS_DISPATCH_ALL) == CS_OK);
    report("dispatcher: has lost corosync");
    lock(&state_lock);
    state.connected = false;
    state.members = 0;
    /* Kind of fix: close a connection only when its last user has returned. */
#ifndef BUG_STALE_HANDLE
    while (state.handle_users > 0) {
        pthread_cond_wait(&handle_released, &state_lock);
    }
#endif
    unlock(&state_lock);
}

static void *run_dispatcher(void *unused)
{
    cpg_callbacks_t callbacks = {.cpg_deliver_fn = on_message, .cpg_confchg_fn = on_group};
    cpg_handle_t handle;

    for (;;) {
        if (cpg_initialize(&handle, &callbacks) == CS_OK) {
            serve(handle);
            cpg_finalize(handle);
        }
        sleep_ms(TICK_MS);
    }
    return unused;
}

static void reap(void)
{
    pid_t pid;

    while ((pid = waitpid(-1, NULL, WNOHANG)) > 0) {
        lock(&state_lock);
        if (pid != state.helper) {
            violation("an unknown child has exited");
        }
        state.helper = 0;
        pthread_cond_signal(&helper_reaped);
        unlock(&state_lock);
    }
}

static void start(void *(*function)(void *), uintptr_t argument)
{
    pthread_t thread;

    if (pthread_create(&thread, NULL, function, (void *)argument) != 0) {
        errx(1, "cannot start a thread");
    }
}

int main(void)
{
    const char *directory = getenv("QUORATE_SHARED_DIR"), *node = getenv("QUORATE_NODE");
    sigset_t signals;
    int number;

#ifdef HARMLESS_EDIT
    usleep(1000);
#endif
    if (directory == NULL || node == NULL) {
        errx(2, "QUORATE_SHARED_DIR and QUORATE_NODE are required");
    }
    snprintf(snapshot_path, sizeof snapshot_path, "%s/snapshot.%s", directory, node);
    setlinebuf(stdout);
    signal(SIGPIPE, SIG_IGN);
    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    sigaddset(&signals, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &signals, NULL);
    for (unsigned worker = 0; worker < WORKERS; worker++) {
        pthread_cond_init(&state.requests[worker].ended, NULL);
        start(run_worker, worker);
    }
    start(run_dispatcher, 0);
    start(run_timer, 0);
    start(run_watchdog, 0);
    while (sigwait(&signals, &number) == 0 && number == SIGCHLD) {
        reap();
    }
    /* Without cpg_finalize, which would wait for a frozen corosync. */
    _exit(0);
}
