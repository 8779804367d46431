/*
 * Runs a job on one node of the cluster, and on another one if that node fails. The holder of a lock
 * runs the job; the other nodes try to get the lock every second.
 *
 *   cc ncs_worker.c $(pkg-config --cflags --libs ncssdk) -o ncs_worker
 *   ./ncs_worker [FILE]
 *
 * With FILE, which all nodes share, the job counts seconds in that file, and a fencing token keeps a
 * dropped node from overwriting the count. Runs until SIGTERM or SIGINT.
 */
#include <err.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

#include <ncssdk.h>

#define APPLICATION "example worker"
#define RETRY_MS 1000

static UINT8 job[] = "job";

static volatile sig_atomic_t stopping;
static NCS_HANDLE group;
static UINT32 members;
static bool has_job;
static const char *file;
static UINT32 job_token, job_count;

static void on_signal(int signal)
{
    (void)signal;
    stopping = 1;
}

enum request { READ, WRITE };

/* Stands in for your storage server, which rejects a token that is older than the latest one it has
 * seen. A READ records its token too. flock() makes the check and the access one atomic step. */
static bool storage(enum request request, UINT32 token, UINT32 *count)
{
    struct { UINT32 token, count; } record = {token, 0}; /* An empty file accepts any token. */
    int fd = open(file, O_RDWR | O_CREAT | O_SYNC, 0666);

    if (fd < 0 || flock(fd, LOCK_EX) < 0 || read(fd, &record, sizeof(record)) < 0) {
        err(1, "cannot read %s", file);
    }
    bool accepted = (int32_t)(token - record.token) >= 0; /* Epochs wrap around. */
    if (accepted) {
        record.token = token;
        if (request == WRITE) {
            record.count = *count;
        }
        if (pwrite(fd, &record, sizeof(record), 0) != sizeof(record)) {
            err(1, "cannot write %s", file);
        }
        *count = record.count;
    } else {
        printf("token %u is rejected: the storage has seen %u\n", token, record.token);
    }
    close(fd);
    return accepted;
}

/* Takes the job, or does one step of it. Returns false if this node must give up the lock. */
static bool work(void)
{
    UINT32 holder, nodes;

    if (has_job) {
        job_count++;
        return !file || storage(WRITE, job_token, &job_count);
    }
    /* Does not block. Locks of terminated programs and failed nodes are released. */
    if (NCS_TryLock(group, job, sizeof(job) - 1, &holder) != NCS_SUCCESS) {
        return true;
    }
    /* The token is the epoch right after the lock was granted. */
    if (NCS_Query_Epoch(group, &job_token, &nodes) == NCS_SUCCESS) {
        has_job = true;
        puts("has the job");
    }
    /* Presenting the token shuts out the previous holder; only then is the count reliable. */
    return has_job && (!file || storage(READ, job_token, &job_count));
}

/* Called by ncs_dispatch() below, on this program's only thread. */
static void epoch_changed(NCS_HANDLE handle, UINT32 epoch, UINT32 now, UINT32 failed, UINT32 master)
{
    (void)epoch;
    (void)failed;
    (void)master;
    if (handle == group) {
        members = now;
    }
}

int main(int argc, char **argv)
{
    /* Without SA_RESTART, so that poll() returns. */
    struct sigaction action = {.sa_handler = on_signal};
    struct pollfd entry = {.events = POLLIN};
    bool registered = false;

    file = argc > 1 ? argv[1] : NULL;
    setlinebuf(stdout);
    sigaction(SIGTERM, &action, NULL);
    sigaction(SIGINT, &action, NULL);
    /* ncs_dispatch() runs the callbacks of all handles, instead of a thread of the library. */
    if (ncs_fd_get(0, &entry.fd) != NCS_SUCCESS) {
        return 1;
    }
    while (!stopping) {
        if (!registered) {
            NCS_RETURN result = NCS_Register(APPLICATION, epoch_changed, &group);

            if (result != NCS_SUCCESS && result != NCS_NOT_MEMBER) {
                errx(1, "NCS_Register: %u", result);
            }
            registered = result == NCS_SUCCESS;
        }
        /* NCS_Register() is retried until this node is a member. The timeout is also required in case a
         * signal arrives just before poll(). */
        poll(&entry, 1, RETRY_MS);
        ncs_dispatch(0, NCS_DISPATCH_ALL);
        /* With no members, quorum or corosync is lost: another node may already have the lock. */
        if (registered && (members == 0 || !work())) {
            if (has_job) {
                puts("stops");
            }
            NCS_Deregister(group);
            registered = has_job = false;
        }
    }
    if (registered) {
        NCS_Deregister(group); /* Also releases the lock. */
    }
    return 0;
}
