/*
 * A server with forked workers. It reports quorum and the master, and serves on the node that holds a
 * lock. If you kill only the parent process, another node takes over.
 *
 *   cc ncs_server.c $(pkg-config --cflags --libs ncssdk libvotequorum) -o ncs_server
 *
 * The server exits when its node leaves the cluster, so let systemd restart it: see
 * ncs-server.service. A server that writes shared data also needs a token, as in ncs_worker.c.
 */
#include <err.h>
#include <stdio.h>
#include <unistd.h>

#include <corosync/votequorum.h>
#include <ncssdk.h>

enum { WORKERS = 2, REQUEST_SECONDS = 600 };

static void on_quorum(votequorum_handle_t handle, uint64_t context, uint32_t quorate, uint32_t count,
                      votequorum_node_t nodes[])
{
    (void)handle, (void)context, (void)count, (void)nodes;
    puts(quorate ? "has quorum" : "has no quorum");
}

/* Runs in a thread of the library. */
static void on_epoch(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
    UINT32 own;

    (void)failed;
    if (members == 0 || ncs_local_node(handle, &own) != NCS_SUCCESS) {
        errx(1, "this node has left the cluster");
    }
    printf("epoch %u: this node %s the master\n", epoch, own == master ? "is" : "is not");
}

/* A worker can use the inherited handle of libvotequorum. It has neither the registration nor the
 * lock, and may outlive both. A worker that writes shared data must therefore end with its parent. */
static void work(votequorum_handle_t votes)
{
    struct votequorum_info info;

    if (votequorum_getinfo(votes, 0, &info) == CS_OK) {
        printf("worker %d sees %u votes\n", (int)getpid(), info.total_votes);
    }
    sleep(REQUEST_SECONDS); /* Stands in for a long request. */
}

int main(void)
{
    votequorum_callbacks_t callbacks = {.votequorum_quorum_notify_fn = on_quorum};
    votequorum_handle_t votes;
    NCS_HANDLE group;
    NCS_RETURN result;

    setlinebuf(stdout);
    while ((result = NCS_Register("example server", on_epoch, &group)) == NCS_NOT_MEMBER) {
        sleep(1);
    }
    if (result != NCS_SUCCESS || (result = NCS_Lock(group, "server", 6)) != NCS_SUCCESS) {
        errx(1, "cannot get the lock: error %u", result);
    }
    puts("has the lock");
    if (votequorum_initialize(&votes, &callbacks) != CS_OK ||
        votequorum_trackstart(votes, 0, CS_TRACK_CHANGES) != CS_OK) {
        errx(1, "cannot track quorum");
    }
    for (int i = 0; i < WORKERS; i++) {
        if (fork() == 0) {
            work(votes);
            _exit(0);
        }
    }
    votequorum_dispatch(votes, CS_DISPATCH_BLOCKING);
    errx(1, "corosync has ended");
}
