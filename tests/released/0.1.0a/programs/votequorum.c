/* Calls every function of libvotequorum and libcorosync_common on node 1 of 3. */
#include <assert.h>
#include <corosync/votequorum.h>
#include <string.h>

#define OK(call) assert((call) == CS_OK)

static votequorum_ring_id_t ring;
static uint32_t is_quorate, expected, extra_size;

static void on_quorum(votequorum_handle_t handle, uint64_t context, uint32_t quorate, uint32_t count,
                      votequorum_node_t *nodes)
{
    assert(handle && context == 7 && count >= 3 && nodes[2].nodeid <= 3);
    assert(nodes[2].state == VOTEQUORUM_NODESTATE_MEMBER);
    is_quorate = quorate;
}

static void on_expected(votequorum_handle_t handle, uint64_t context, uint32_t votes)
{
    assert(handle && context == 7);
    expected = votes;
}

static void on_nodelist(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t id, uint32_t count,
                        uint32_t *nodes)
{
    assert(handle && context == 7 && count == 3 && nodes[2] == 3 && id.nodeid == 1 && id.seq > 0);
    ring = id;
}

static void on_extra_info(votequorum_handle_t handle, uint64_t context, uint32_t node, uint32_t size, void *info)
{
    assert(handle && context == 7 && node == 1 && (size == 0 || memcmp(info, "abc", 3) == 0));
    extra_size = size;
}

int main(void)
{
    votequorum_handle_t handle;
    votequorum_callbacks_t callbacks = {
        .votequorum_quorum_notify_fn = on_quorum,
        .votequorum_expectedvotes_notify_fn = on_expected,
        .votequorum_nodelist_notify_fn = on_nodelist,
    };
    votequorum_model_v1_data_t model = {VOTEQUORUM_MODEL_V1, on_quorum, on_expected, on_nodelist, on_extra_info};
    struct votequorum_info info;
    char extra[VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE];
    uint32_t size = sizeof extra;
    void *context;
    int fd = -1;

    OK(votequorum_initialize(&handle, &callbacks));
    OK(votequorum_fd_get(handle, &fd));
    OK(votequorum_context_set(handle, &fd));
    OK(votequorum_context_get(handle, &context));
    assert(fd >= 0 && context == &fd);
    OK(votequorum_trackstart(handle, 7, CS_TRACK_CHANGES));
    while (!is_quorate || !ring.seq)
        OK(votequorum_dispatch(handle, CS_DISPATCH_ONE));
    OK(votequorum_getinfo(handle, 2, &info));
    assert(info.node_id == 2 && info.node_state == VOTEQUORUM_NODESTATE_MEMBER && info.node_votes == 1);
    assert(info.node_expected_votes == 3 && info.highest_expected == 3 && info.total_votes == 3);
    assert(info.quorum == 2 && info.flags == VOTEQUORUM_INFO_QUORATE && info.qdevice_votes == 0);
    assert(votequorum_getinfo(handle, 9, &info) == CS_ERR_NOT_EXIST);
    OK(votequorum_setexpected(handle, 4));
    while (expected != 4)
        OK(votequorum_dispatch(handle, CS_DISPATCH_ONE));
    OK(votequorum_setvotes(handle, 2, 2));
    OK(votequorum_trackstop(handle));
    OK(votequorum_finalize(handle));

    OK(votequorum_model_initialize(&handle, &model));
    OK(votequorum_trackstart(handle, 7, CS_TRACK_CHANGES_ONLY));
    OK(votequorum_qdevice_register(handle, "one"));
    do
        OK(votequorum_getinfo(handle, 1, &info));
    while (strcmp(info.qdevice_name, "one") != 0);
    OK(votequorum_qdevice_master_wins(handle, "one", 0));
    OK(votequorum_qdevice_poll(handle, "one", 1, ring));
    OK(votequorum_set_qdevice_extra_info(handle, 3, "abc"));
    while (extra_size != 3)
        OK(votequorum_dispatch(handle, CS_DISPATCH_ONE));
    OK(votequorum_get_qdevice_extra_info(handle, 1, &size, extra));
    assert(size == 3 && memcmp(extra, "abc", 3) == 0);
    OK(votequorum_qdevice_update(handle, "one", "one"));
    OK(votequorum_qdevice_unregister(handle, "one"));
    OK(votequorum_finalize(handle));

    assert(strcmp(cs_strerror(CS_ERR_TRY_AGAIN), "CS_ERR_TRY_AGAIN") == 0);
    assert(qb_to_cs_error(-EAGAIN) == CS_ERR_TRY_AGAIN && hdb_error_to_cs(-EBADF) == CS_ERR_BAD_HANDLE);
    return 0;
}
