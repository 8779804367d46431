/* Joins the group of libncssdk, and prints its size after each change. */
#include <corosync/cpg.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

static void print_size(cpg_handle_t handle, const struct cpg_name *group,
		       const struct cpg_address *members, size_t member_count,
		       const struct cpg_address *left, size_t left_count,
		       const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)group, (void)members, (void)left, (void)left_count, (void)joined, (void)joined_count;
	printf("%zu processes\n", member_count);
	fflush(stdout);
}

/* libncssdk would take a process with an ordinary number for one of release 0.1.0, and leave. */
int getpid(void)
{
	return 1000000000 + (int)syscall(SYS_getpid);
}

int main(void)
{
	cpg_callbacks_t callbacks = { .cpg_confchg_fn = print_size };
	struct cpg_name group = { 11, "quorate.ncs" };
	cpg_handle_t handle;

	if (cpg_initialize(&handle, &callbacks) == CS_OK && cpg_join(handle, &group) == CS_OK) {
		cpg_dispatch(handle, CS_DISPATCH_BLOCKING);
	}
	return 1;
}
