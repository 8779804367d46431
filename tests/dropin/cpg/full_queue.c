/*
 * Sends a message that is larger than corosync's queue while the ring stands still, and again afterwards.
 * Usage: full_queue BYTES PARTS. It prints "pause" and "resume" for the other node, and waits for a line after each.
 */
#include "cpg_common.h"

enum { MAX_PARTS = 32 };

static char *message;
static size_t bytes;
static int has_arrived;

static void on_message(cpg_handle_t handle, const struct cpg_name *name, uint32_t node, uint32_t pid, void *data,
		       size_t len)
{
	(void)handle, (void)name, (void)node, (void)pid;
	printf("%s\n", len == bytes && memcmp(data, message, len) == 0 ? "intact" : "damaged");
	has_arrived = 1;
}

static void request(const char *command)
{
	char line[16];

	printf("%s\n", command);
	fflush(stdout);
	if (fgets(line, sizeof(line), stdin) == NULL) {
		exit(2);
	}
}

int main(int count, char *arguments[])
{
	cpg_callbacks_t callbacks = { on_message, NULL };
	struct cpg_name group = { 0 };
	unsigned int part_count = (unsigned int)atoi(arguments[2]);
	struct iovec parts[MAX_PARTS];
	cpg_handle_t handle;
	cs_error_t result;

	(void)count;
	begin();
	group.length = (uint32_t)snprintf(group.value, sizeof(group.value), "full %d", getpid());
	bytes = (size_t)atol(arguments[1]);
	message = calloc(1, bytes);
	for (unsigned int i = 0; i < part_count; i++) {
		parts[i] = (struct iovec){ message + i * (bytes / part_count), bytes / part_count };
	}
	if (cpg_initialize(&handle, &callbacks) != CS_OK || join(handle, &group) != CS_OK ||
	    cpg_dispatch(handle, CS_DISPATCH_ONE) != CS_OK) {
		return 2;
	}
	request("pause");
	printf("%s\n", cs_error_name(cpg_mcast_joined(handle, CPG_TYPE_AGREED, parts, part_count)));
	request("resume");
	/* No byte of the first attempt may be delivered. */
	memset(message, 'x', bytes);
	result = multicast(handle, message, bytes);
	while (result == CS_OK && !has_arrived) {
		result = cpg_dispatch(handle, CS_DISPATCH_ONE);
	}
	printf("%s\n", cs_error_name(result));
	return 0;
}
