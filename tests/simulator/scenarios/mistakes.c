/* A daemon that follows votequorum and cpg, and makes the mistake that its argument names:
 *   none               it connects again to both
 *   trackstart         after it has lost corosync, it does not call votequorum_trackstart again
 *   cpg                after that, it does not join its group again
 *   helper             after that, only the tool that it runs every second connects
 *   dispatch           it never reads the events of cpg
 *   callback           it does not return from the callback of the first event
 */
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <corosync/cpg.h>
#include <corosync/votequorum.h>

static volatile sig_atomic_t stopping;
static const char *mistake;

static bool makes(const char *name)
{
    return strcmp(mistake, name) == 0;
}

static void on_signal(int number)
{
    (void)number;
    stopping = 1;
}

static void on_quorum(votequorum_handle_t handle, uint64_t context, uint32_t quorate, uint32_t count,
                      votequorum_node_t nodes[])
{
    (void)handle;
    (void)context;
    (void)quorate;
    (void)count;
    (void)nodes;
    while (makes("callback") && !stopping) {
        poll(NULL, 0, -1);
    }
}

static void on_members(cpg_handle_t handle, const struct cpg_name *group,
                       const struct cpg_address *members, size_t count, const struct cpg_address *left,
                       size_t left_count, const struct cpg_address *joined, size_t joined_count)
{
    (void)handle;
    (void)group;
    (void)members;
    (void)count;
    (void)left;
    (void)left_count;
    (void)joined;
    (void)joined_count;
}

static bool join(cpg_handle_t *handle)
{
    cpg_callbacks_t callbacks = {.cpg_confchg_fn = on_members};
    struct cpg_name group = {.length = 1, .value = "a"};

    return cpg_initialize(handle, &callbacks) == CS_OK && cpg_join(*handle, &group) == CS_OK;
}

/* Returns when corosync is lost, or after SIGTERM. */
static void follow(votequorum_handle_t votequorum, bool again)
{
    struct pollfd ready[] = {{.fd = -1, .events = POLLIN}, {.fd = -1, .events = POLLIN}};
    cpg_handle_t cpg = 0;

    votequorum_fd_get(votequorum, &ready[0].fd);
    if (!(again && makes("trackstart"))) {
        votequorum_trackstart(votequorum, 0, CS_TRACK_CHANGES);
    }
    if (!(again && makes("cpg")) && join(&cpg) && !makes("dispatch")) {
        cpg_fd_get(cpg, &ready[1].fd);
    }
    while (votequorum_dispatch(votequorum, CS_DISPATCH_ALL) == CS_OK && !stopping) {
        if (ready[1].fd >= 0 && cpg_dispatch(cpg, CS_DISPATCH_ALL) != CS_OK) {
            ready[1].fd = -1;
        }
        poll(ready, 2, -1);
    }
    if (cpg != 0) {
        cpg_finalize(cpg);
    }
}

int main(int count, char **arguments)
{
    struct sigaction action = {.sa_handler = on_signal};
    votequorum_callbacks_t callbacks = {.votequorum_quorum_notify_fn = on_quorum};
    votequorum_handle_t votequorum;
    bool again = false;

    mistake = count > 1 ? arguments[1] : "none";
    sigaction(SIGTERM, &action, NULL);
    while (!stopping) {
        if (again && makes("helper")) {
            if (system("corosync-quorumtool -s >/dev/null 2>&1") == -1) {
                return 1;
            }
        } else if (votequorum_initialize(&votequorum, &callbacks) == CS_OK) {
            follow(votequorum, again);
            votequorum_finalize(votequorum);
            again = true;
        }
        if (!stopping) {
            poll(NULL, 0, 1000);
        }
    }
    return 0;
}
