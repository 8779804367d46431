/* Calls every function of libcfg on node 1 of 3. */
#include <assert.h>
#include <corosync/cfg.h>
#include <pthread.h>

#define OK(call) assert((call) == CS_OK)

static int was_asked;

static void on_shutdown(corosync_cfg_handle_t handle, corosync_cfg_shutdown_flags_t flags)
{
    assert(flags == COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST);
    OK(corosync_cfg_replyto_shutdown(handle, COROSYNC_CFG_SHUTDOWN_FLAG_NO));
    was_asked = 1;
}

static void *vote(void *handle)
{
    while (!was_asked)
        OK(corosync_cfg_dispatch(*(corosync_cfg_handle_t *)handle, CS_DISPATCH_ONE));
    return NULL;
}

int main(void)
{
    corosync_cfg_callbacks_t callbacks = {.corosync_cfg_shutdown_callback = on_shutdown};
    corosync_cfg_handle_t handle, voter;
    corosync_cfg_node_address_t addresses[CFG_MAX_LINKS];
    struct corosync_cfg_node_status_v1 status = {.version = CFG_NODE_STATUS_V1};
    char **names, **states;
    unsigned int node, links;
    int32_t fd = -1;
    int count;
    pthread_t thread;

    OK(corosync_cfg_initialize(&handle, NULL));
    OK(corosync_cfg_fd_get(handle, &fd));
    OK(corosync_cfg_local_get(handle, &node));
    OK(corosync_cfg_ring_status_get(handle, &names, &states, &links));
    assert(fd >= 0 && node == 1 && links == 1 && names[0] && states[0]);
    OK(corosync_cfg_node_status_get(handle, 2, CFG_NODE_STATUS_V1, &status));
    assert(status.nodeid == 2 && status.reachable && status.link_status[0].connected);
    assert(status.link_status[0].mtu > 0 && status.link_status[0].dst_ipaddr[0] && !status.link_status[1].enabled);
    OK(corosync_cfg_get_node_addrs(handle, 2, CFG_MAX_LINKS, &count, addresses));
    assert(count == 1 && addresses[0].address_length == sizeof(struct sockaddr_in));
    OK(corosync_cfg_reopen_log_files(handle));
    OK(corosync_cfg_reload_config(handle));

    OK(corosync_cfg_initialize(&voter, &callbacks));
    OK(corosync_cfg_trackstart(voter, 0));
    assert(pthread_create(&thread, NULL, vote, &voter) == 0);
    assert(corosync_cfg_try_shutdown(handle, COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST) == CS_ERR_BUSY);
    assert(pthread_join(thread, NULL) == 0);
    OK(corosync_cfg_trackstop(voter));
    OK(corosync_cfg_finalize(voter));
    OK(corosync_cfg_kill_node(handle, 3, "a test"));
    OK(corosync_cfg_finalize(handle));
    return 0;
}
