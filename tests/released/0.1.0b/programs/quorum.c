/* Calls every function of libquorum on node 1 of 3. */
#include <assert.h>
#include <corosync/quorum.h>

#define OK(call) assert((call) == CS_OK)

static int notifications, node_lists;

static void on_v0(quorum_handle_t handle, uint32_t quorate, uint64_t seq, uint32_t count, uint32_t *members)
{
    assert(handle && quorate && seq > 0 && count == 3 && members[2] == 3);
    notifications++;
}

static void on_v1(quorum_handle_t handle, uint32_t quorate, struct quorum_ring_id ring, uint32_t count,
                  const uint32_t *members)
{
    assert(handle && quorate && ring.nodeid == 1 && ring.seq > 0 && count == 3 && members[2] == 3);
    notifications++;
}

static void on_nodelist(quorum_handle_t handle, struct quorum_ring_id ring, uint32_t count, const uint32_t *members,
                        uint32_t joined_count, const uint32_t *joined, uint32_t left_count, const uint32_t *left)
{
    (void)joined, (void)left;
    assert(handle && ring.nodeid == 1 && count == 3 && members[2] == 3 && joined_count == 0 && left_count == 0);
    node_lists++;
}

int main(void)
{
    quorum_callbacks_t callbacks = {.quorum_notify_fn = on_v0};
    quorum_model_v0_data_t v0 = {.model = QUORUM_MODEL_V0, .quorum_notify_fn = on_v0};
    quorum_model_v1_data_t v1 = {.model = QUORUM_MODEL_V1, .quorum_notify_fn = on_v1, .nodelist_notify_fn = on_nodelist};
    quorum_handle_t handles[3];
    const void *context;
    uint32_t type;
    int fd = -1, quorate;

    OK(quorum_initialize(&handles[0], &callbacks, &type));
    OK(quorum_model_initialize(&handles[1], QUORUM_MODEL_V0, (quorum_model_data_t *)&v0, &type, NULL));
    OK(quorum_model_initialize(&handles[2], QUORUM_MODEL_V1, (quorum_model_data_t *)&v1, &type, NULL));
    for (int n = 0; n < 3; n++) {
        OK(quorum_fd_get(handles[n], &fd));
        OK(quorum_context_set(handles[n], &fd));
        OK(quorum_context_get(handles[n], &context));
        OK(quorum_getquorate(handles[n], &quorate));
        assert(type == QUORUM_SET && fd >= 0 && context == &fd && quorate == 1);
        OK(quorum_trackstart(handles[n], CS_TRACK_CHANGES));
        while (notifications == n)
            OK(quorum_dispatch(handles[n], CS_DISPATCH_ONE));
        OK(quorum_trackstop(handles[n]));
        OK(quorum_finalize(handles[n]));
    }
    assert(node_lists == 1);
    return 0;
}
