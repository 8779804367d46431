/* Corosync's own libquorum, with a daemon that refuses the session. */
#include "cs_error.h"
#include "resources.h"
#include "rounds.h"

#include <unistd.h>
#include <corosync/quorum.h>

int main(void)
{
	quorum_callbacks_t callbacks = {0};
	quorum_handle_t handle = 0;
	uint32_t type;
	struct resources before = resources_held();

	alarm(time_limit());
	printf("initialize %s\n", cs_error_name(quorum_initialize(&handle, &callbacks, &type)));
	print_lost(&before);
	printf("finalize %s\n", cs_error_name(quorum_finalize(handle)));
	print_lost(&before);
	return 0;
}
