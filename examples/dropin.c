/*
 * Prints the callbacks of libvotequorum and of Novell's SDK, and the file of each library.
 *
 *   cc dropin.c $(pkg-config --cflags --libs libvotequorum ncssdk) -o dropin
 *   quorate run -q --scenario partition.toml --stop-at-end -- ./dropin
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* dl_iterate_phdr */
#endif

#include <link.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include <corosync/votequorum.h>
#include <ncssdk.h>

static int is_registered;

static int print_library(struct dl_phdr_info *object, size_t size, void *unused)
{
    (void)size, (void)unused;
    if (strstr(object->dlpi_name, "/libvotequorum.") || strstr(object->dlpi_name, "/libncssdk.")) {
        printf("loaded %s\n", object->dlpi_name);
    }
    return 0;
}

static void on_quorum(votequorum_handle_t handle, uint64_t context, uint32_t quorate, uint32_t entries,
                      votequorum_node_t nodes[])
{
    (void)handle, (void)context, (void)entries, (void)nodes;
    printf("votequorum: %s\n", quorate ? "quorate" : "not quorate");
}

static void on_epoch(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
    (void)failed, (void)master;
    printf("ncssdk:     epoch %u, members 0x%x\n", epoch, members);
    if (members == 0) {
        /* This node has left the cluster, and must register again. */
        NCS_Deregister(handle);
        is_registered = 0;
    }
}

int main(void)
{
    votequorum_callbacks_t callbacks = {.votequorum_quorum_notify_fn = on_quorum};
    struct pollfd ready[2] = {{.events = POLLIN}, {.events = POLLIN}};
    votequorum_handle_t quorum;
    NCS_HANDLE group;

    setvbuf(stdout, NULL, _IOLBF, 0);
    dl_iterate_phdr(print_library, NULL);
    if (votequorum_initialize(&quorum, &callbacks) != CS_OK ||
        votequorum_trackstart(quorum, 0, CS_TRACK_CHANGES) != CS_OK ||
        votequorum_fd_get(quorum, &ready[0].fd) != CS_OK || ncs_fd_get(0, &ready[1].fd) != NCS_SUCCESS) {
        fprintf(stderr, "dropin: no connection to corosync\n");
        return 1;
    }
    while (votequorum_dispatch(quorum, CS_DISPATCH_ALL) == CS_OK) {
        ncs_dispatch(0, NCS_DISPATCH_ALL);
        if (!is_registered) {
            is_registered = NCS_Register("dropin", on_epoch, &group) == NCS_SUCCESS;
        }
        poll(ready, 2, is_registered ? -1 : 1000);
    }
    return 1;
}
