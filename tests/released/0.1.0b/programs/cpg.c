/* Calls every function of libcpg on node 1 of 3. */
#include <assert.h>
#include <corosync/cpg.h>
#include <string.h>
#include <unistd.h>

#define OK(call) assert((call) == CS_OK)

static size_t members, messages, rings;

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *data,
                       size_t size)
{
    assert(handle && group->length == 5 && node == 1 && pid == (uint32_t)getpid());
    assert(size == 3 && memcmp(data, "abc", 3) == 0);
    messages++;
}

static void on_change(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *member_list,
                      size_t member_count, const struct cpg_address *left, size_t left_count,
                      const struct cpg_address *joined, size_t joined_count)
{
    (void)left;
    assert(handle && memcmp(group->value, "group", 5) == 0 && left_count == 0 && joined_count == 1);
    assert(member_list[0].nodeid == 1 && joined[0].pid == (uint32_t)getpid() && joined[0].reason == CPG_REASON_JOIN);
    members = member_count;
}

static void on_ring(cpg_handle_t handle, struct cpg_ring_id ring, uint32_t count, const uint32_t *nodes)
{
    assert(handle && ring.nodeid == 1 && ring.seq > 0 && count == 3 && nodes[2] == 3);
    rings++;
}

int main(void)
{
    cpg_callbacks_t callbacks = {.cpg_deliver_fn = on_message, .cpg_confchg_fn = on_change};
    cpg_model_v1_data_t model = {CPG_MODEL_V1, on_message, on_change, on_ring, CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF};
    struct cpg_name group = {5, "group"};
    struct iovec part = {"abc", 3};
    struct cpg_address list[CPG_MEMBERS_MAX];
    struct cpg_iteration_description_t description;
    cpg_handle_t handle;
    cpg_iteration_handle_t iteration;
    cpg_flow_control_state_t state;
    void *context, *buffer;
    unsigned int node;
    uint32_t size;
    int fd = -1, count = CPG_MEMBERS_MAX;

    OK(cpg_initialize(&handle, &callbacks));
    OK(cpg_finalize(handle));
    OK(cpg_model_initialize(&handle, CPG_MODEL_V1, (cpg_model_data_t *)&model, NULL));
    OK(cpg_fd_get(handle, &fd));
    OK(cpg_context_set(handle, &fd));
    OK(cpg_context_get(handle, &context));
    OK(cpg_local_get(handle, &node));
    OK(cpg_max_atomic_msgsize_get(handle, &size));
    OK(cpg_flow_control_state_get(handle, &state));
    assert(fd >= 0 && context == &fd && node == 1 && size > 3 && state == CPG_FLOW_CONTROL_DISABLED);
    OK(cpg_join(handle, &group));
    while (!members || !rings)
        OK(cpg_dispatch(handle, CS_DISPATCH_ONE));
    OK(cpg_membership_get(handle, &group, list, &count));
    assert(count == 1 && list[0].nodeid == 1);

    OK(cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1));
    OK(cpg_zcb_alloc(handle, 3, &buffer));
    OK(cpg_zcb_mcast_joined(handle, CPG_TYPE_FIFO, memcpy(buffer, "abc", 3), 3));
    OK(cpg_zcb_free(handle, buffer));
    while (messages < 2)
        OK(cpg_dispatch(handle, CS_DISPATCH_ONE));

    OK(cpg_iteration_initialize(handle, CPG_ITERATION_ONE_GROUP, &group, &iteration));
    OK(cpg_iteration_next(iteration, &description));
    assert(description.group.length == 5 && description.nodeid == 1 && description.pid == (uint32_t)getpid());
    OK(cpg_iteration_finalize(iteration));
    OK(cpg_leave(handle, &group));
    OK(cpg_finalize(handle));
    return 0;
}
