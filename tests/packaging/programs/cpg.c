/* Refers to all functions, so that every one of them is bound at the start; prints what an
 * unknown handle gives with each. Compiles as C99 to C23 and as C++. */
#include <stdio.h>
#include <corosync/cpg.h>

int main(void)
{
	struct cpg_name group = {1, "g"};
	struct cpg_address members[CPG_MEMBERS_MAX];
	struct cpg_iteration_description_t entry;
	cpg_flow_control_state_t state;
	cpg_iteration_handle_t list = 7;
	cpg_handle_t handle = 7;
	void *pointer = NULL;
	unsigned int node;
	uint32_t size;
	int number;

	printf("%d", cpg_model_initialize(&handle, (cpg_model_t)2, NULL, NULL));
	printf(" %d", cpg_finalize(handle));
	printf(" %d", cpg_fd_get(handle, &number));
	printf(" %d", cpg_dispatch(handle, CS_DISPATCH_ALL));
	printf(" %d", cpg_join(handle, &group));
	printf(" %d", cpg_leave(handle, &group));
	printf(" %d", cpg_mcast_joined(handle, CPG_TYPE_AGREED, NULL, 0));
	printf(" %d", cpg_membership_get(handle, &group, members, &number));
	printf(" %d", cpg_local_get(handle, &node));
	printf(" %d", cpg_max_atomic_msgsize_get(handle, &size));
	printf(" %d", cpg_flow_control_state_get(handle, &state));
	printf(" %d", cpg_context_set(handle, NULL));
	printf(" %d", cpg_context_get(handle, &pointer));
	printf(" %d", cpg_iteration_initialize(handle, CPG_ITERATION_ALL, NULL, &list));
	printf(" %d", cpg_iteration_next(list, &entry));
	printf(" %d", cpg_iteration_finalize(list));
	printf(" %d", cpg_zcb_mcast_joined(handle, CPG_TYPE_AGREED, &size, sizeof(size)));
	/* Plain memory, which needs no connection. */
	printf(" %d", cpg_zcb_alloc(handle, 100, &pointer));
	printf(" %d\n", cpg_zcb_free(handle, pointer));
	return handle == 7 ? 0 : cpg_initialize(&handle, NULL);
}
