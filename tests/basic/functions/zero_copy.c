/* The cpg_zcb functions. Simulated nodes refuse the shared files that the original library uses for them. */
#include "../../dropin/cpg/cpg_common.h"
#include "test.h"

static char received[16];

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node,
		       uint32_t pid, void *message, size_t bytes)
{
	(void)handle, (void)group, (void)pid;
	snprintf(received, sizeof(received), "%u: %.*s", node, (int)bytes, (char *)message);
}

TEST(message_arrives_after_buffer_is_freed)
{
	cpg_callbacks_t callbacks = {.cpg_deliver_fn = on_message};
	struct cpg_name group = named("group");
	cpg_handle_t handle;
	void *buffer;

	check(cpg_initialize(&handle, &callbacks) == CS_OK, "initialize");
	check(join(handle, &group) == CS_OK, "join");
	check(cpg_dispatch(handle, CS_DISPATCH_ONE) == CS_OK, "membership event");
	check(cpg_zcb_alloc(handle, 64, &buffer) == CS_OK, "allocate");
	strcpy(buffer, "hello, world");
	check(cpg_zcb_mcast_joined(handle, CPG_TYPE_AGREED, buffer, 5) == CS_OK, "send");
	check(cpg_zcb_free(handle, buffer) == CS_OK, "free");
	while (received[0] == '\0' && cpg_dispatch(handle, CS_DISPATCH_ONE) == CS_OK) {
	}
	check(strcmp(received, "1: hello") == 0, "five bytes arrive from node 1");
	check(cpg_finalize(handle) == CS_OK, "finalize");
}

int main(int count, char **arguments)
{
	begin();
	return run_test(count, arguments);
}
