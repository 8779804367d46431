/*
 * Prints the three callbacks of libvotequorum, the callback of Novell's SDK, and the file of each library.
 *
 *   cc dropin.c $(pkg-config --cflags --libs libvotequorum ncssdk) -o dropin
 *   quorate run -q --scenario callbacks.toml --stop-at-end -- ./dropin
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

static void on_nodelist(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t ring, uint32_t entries,
                        uint32_t nodes[])
{
    (void)handle, (void)context, (void)ring;
    printf("nodelist:      ");
    for (uint32_t i = 0; i < entries; i++) {
        printf(" %u", nodes[i]);
    }
    printf("\n");
}

static void on_expected_votes(votequorum_handle_t handle, uint64_t context, uint32_t votes)
{
    (void)handle, (void)context;
    printf("expected votes: %u\n", votes);
}

static void on_quorum(votequorum_handle_t handle, uint64_t context, uint32_t quorate, uint32_t entries,
                      votequorum_node_t nodes[])
{
    (void)handle, (void)context, (void)entries, (void)nodes;
    printf("quorum:         %s\n", quorate ? "quorate" : "not quorate");
}

static void on_epoch(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
    printf("epoch:          %u, members 0x%x, failed 0x%x, master 0x%x\n", epoch, members, failed, master);
    if (members == 0) {
        /* This node has left the cluster, and must register again. */
        NCS_Deregister(handle);
        is_registered = 0;
    }
}

int main(void)
{
    votequorum_callbacks_t callbacks = {
        .votequorum_nodelist_notify_fn = on_nodelist,
        .votequorum_quorum_notify_fn = on_quorum,
        .votequorum_expectedvotes_notify_fn = on_expected_votes,
    };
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
