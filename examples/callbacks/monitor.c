/*
 * Prints the three callbacks of libvotequorum, the callback of Novell's SDK, and the file of each library.
 *
 *   cc monitor.c $(pkg-config --cflags --libs libvotequorum ncssdk) -o monitor
 *   quorate run -q --scenario callbacks.toml --stop-at-end -- ./monitor
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* dl_iterate_phdr */
#endif

#include <link.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include <corosync/votequorum.h>
#include <ncssdk.h>

#define RETRY_MS 100

static votequorum_handle_t quorum;
static NCS_HANDLE group;
static bool is_registered;
static struct pollfd ready[2] = {{.events = POLLIN}, {.events = POLLIN}};

/* What the program knows of the cluster. */
static struct {
    uint32_t nodes, quorate, expected_votes, epoch, members, retries;
} seen;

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
    seen.nodes = entries;
    printf("nodelist:      ");
    for (uint32_t i = 0; i < entries; i++) {
        printf(" %u", nodes[i]);
    }
    printf("\n");
}

static void on_expected_votes(votequorum_handle_t handle, uint64_t context, uint32_t votes)
{
    (void)handle, (void)context;
    seen.expected_votes = votes;
    printf("expected votes: %u\n", votes);
}

static void on_quorum(votequorum_handle_t handle, uint64_t context, uint32_t quorate, uint32_t entries,
                      votequorum_node_t nodes[])
{
    (void)handle, (void)context, (void)entries, (void)nodes;
    seen.quorate = quorate;
    printf("quorum:         %s\n", quorate ? "quorate" : "not quorate");
}

static void on_epoch(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
    seen.epoch = epoch;
    seen.members = members;
    printf("epoch:          %u, members 0x%x, failed 0x%x, master 0x%x\n", epoch, members, failed, master);
    if (members == 0) {
        /* This node has left the cluster, and must register again. */
        NCS_Deregister(handle);
        is_registered = false;
    }
}

static bool connect_to_cluster(void)
{
    votequorum_callbacks_t callbacks = {
        .votequorum_nodelist_notify_fn = on_nodelist,
        .votequorum_quorum_notify_fn = on_quorum,
        .votequorum_expectedvotes_notify_fn = on_expected_votes,
    };
    cs_error_t result;

    if (votequorum_initialize(&quorum, &callbacks) != CS_OK) {
        return false;
    }
    while ((result = votequorum_trackstart(quorum, 0, CS_TRACK_CHANGES)) == CS_ERR_TRY_AGAIN) {
        printf("corosync is busy, trying again\n");
        seen.retries++;
        poll(NULL, 0, RETRY_MS);
    }
    return result == CS_OK && votequorum_fd_get(quorum, &ready[0].fd) == CS_OK &&
           ncs_fd_get(0, &ready[1].fd) == NCS_SUCCESS;
}

/* Runs the callbacks that are due. Returns false if corosync has ended. */
static bool dispatch(void)
{
    if (votequorum_dispatch(quorum, CS_DISPATCH_ALL) != CS_OK) {
        return false;
    }
    if (!is_registered) {
        is_registered = NCS_Register("monitor", on_epoch, &group) == NCS_SUCCESS;
    }
    return ncs_dispatch(0, NCS_DISPATCH_ALL) == NCS_SUCCESS;
}

int main(void)
{
    setvbuf(stdout, NULL, _IOLBF, 0);
    dl_iterate_phdr(print_library, NULL);
    if (connect_to_cluster()) {
        while (dispatch()) {
            poll(ready, 2, is_registered ? -1 : RETRY_MS);
        }
    }
    fprintf(stderr, "monitor: no connection to corosync\n");
    return 1;
}
