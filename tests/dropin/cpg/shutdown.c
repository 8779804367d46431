/*
 * Sends until corosync's queue is full, and once more after corosync has been stopped cleanly.
 * It prints "pause" for the other node and "shut down" for its own, and waits for a line after each.
 */
#include "cpg_common.h"
#include "test.h"

enum { REFUSALS_IN_A_ROW = 30 };

int main(void)
{
	static char message[1000];
	struct iovec part = { message, sizeof(message) };
	struct cpg_name group = named("shutdown");
	cpg_handle_t handle;

	begin();
	if (cpg_initialize(&handle, NULL) != CS_OK || join(handle, &group) != CS_OK ||
	    cpg_dispatch(handle, CS_DISPATCH_ONE) != CS_OK) {
		return 2;
	}
	daemon_order("pause");
	for (int refusals = 0; refusals < REFUSALS_IN_A_ROW;) {
		cs_error_t result = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1);

		refusals = result == CS_ERR_TRY_AGAIN ? refusals + 1 : 0;
		usleep(result == CS_OK ? 200 : 10000);
	}
	daemon_order("shut down");
	puts(cs_error_name(cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1)));
	return 0;
}
