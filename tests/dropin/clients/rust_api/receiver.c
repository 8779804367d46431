/* Joins the group "rust", and prints the length of each message until another process leaves. */
#include "../../cpg/cpg_common.h"

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node,
		       uint32_t pid, void *message, size_t bytes)
{
	(void)handle, (void)group, (void)node, (void)pid;
	printf("%zu bytes, sum %x\n", bytes, sum_of(message, bytes));
}

static void on_change(cpg_handle_t handle, const struct cpg_name *group,
		      const struct cpg_address *members, size_t count,
		      const struct cpg_address *left, size_t left_count,
		      const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)group, (void)members, (void)count, (void)left, (void)joined;
	(void)joined_count;
	if (left_count > 0) {
		exit(0);
	}
}

int main(void)
{
	struct cpg_name group = named("rust");
	cpg_handle_t handle;

	begin();
	cpg_initialize(&handle, &(cpg_callbacks_t){ on_message, on_change });
	join(handle, &group);
	printf("%s\n", cs_error_name(cpg_dispatch(handle, CS_DISPATCH_BLOCKING)));
	return 1;
}
