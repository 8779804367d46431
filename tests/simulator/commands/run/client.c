/*
 * client COUNT MODE: opens COUNT connections to cpg, and then
 *
 *   exit    exits
 *   locked  exits; it has called mlockall before it connected
 *   flood   multicasts 500 kB ten times
 *   binary  multicasts 300 bytes that are no text, and exits when they are delivered
 *   idle    follows quorum
 *   join    joins a group, and follows only quorum
 *   zombie  waits; the connections are those of a child that has exited
 */
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include <corosync/cpg.h>
#include <corosync/quorum.h>

static char bytes[500000];

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *message,
                       size_t size)
{
    (void)handle, (void)group, (void)node, (void)pid, (void)message;
    if (size == 300) {
        exit(0);
    }
}

static int multicast(cpg_handle_t handle, size_t size)
{
    struct iovec message = {memset(bytes, 0xff, size - 1), size};
    cs_error_t result;

    while ((result = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &message, 1)) == CS_ERR_TRY_AGAIN) {
        usleep(1000);
    }
    return result == CS_OK && cpg_dispatch(handle, size == 300 ? CS_DISPATCH_BLOCKING : CS_DISPATCH_ALL) == CS_OK;
}

int main(int argc, char **argv)
{
    cpg_callbacks_t callbacks = {.cpg_deliver_fn = on_message};
    const char *mode = argc == 3 ? argv[2] : "";
    struct cpg_name group = {1, "g"};
    quorum_callbacks_t none = {0};
    cpg_handle_t handle = 0;
    quorum_handle_t quorum;
    uint32_t type;

    if (argc != 3 || (strcmp(mode, "zombie") == 0 && fork() != 0 && pause() != 0)) {
        return 2;
    }
    if (strcmp(mode, "locked") == 0 && mlockall(MCL_FUTURE) != 0) {
        return 3;
    }
    for (int count = atoi(argv[1]); count > 0; count--) {
        if (cpg_initialize(&handle, &callbacks) != CS_OK) {
            return 1;
        }
    }
    if (strcmp(mode, "exit") == 0 || strcmp(mode, "locked") == 0 || strcmp(mode, "zombie") == 0) {
        return 0;
    }
    if (strcmp(mode, "idle") != 0 && cpg_join(handle, &group) != CS_OK) {
        return 1;
    }
    if (strcmp(mode, "binary") == 0) {
        return !multicast(handle, 300);
    }
    if (strcmp(mode, "flood") == 0) {
        for (int round = 0; round < 10; round++) {
            if (!multicast(handle, sizeof(bytes))) {
                return 1;
            }
        }
        return 0;
    }
    return quorum_initialize(&quorum, &none, &type) != CS_OK || quorum_trackstart(quorum, CS_TRACK_CHANGES) != CS_OK ||
           quorum_dispatch(quorum, CS_DISPATCH_BLOCKING) != CS_OK;
}
