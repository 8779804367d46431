/* Calls getinfo until its messages have filled the ring of replies more than once. */
#include "common.h"

int main(void)
{
	votequorum_handle_t handle;
	struct votequorum_info info;
	cs_error_t result;

	start();
	result = votequorum_initialize(&handle, NULL);
	if (result != CS_OK) {
		fprintf(stderr, "votequorum_initialize: %s\n", cs_error_name(result));
		return 1;
	}
	for (int call = 1; call <= 1000; call++) {
		result = votequorum_getinfo(handle, 0, &info);
		if (result != CS_OK || info.node_id != 1) {
			fprintf(stderr, "call %d: %s, node %u\n", call, cs_error_name(result), info.node_id);
			return 1;
		}
	}
	votequorum_finalize(handle);
	printf("expected %u\n", info.node_expected_votes);
	return 0;
}
