/*
 * Tracks the cluster and prints every callback until dispatch fails.
 * Usage: watch MODEL blocking | one | poll
 */
#include <stdlib.h>
#include "quorum_common.h"

static int watch(quorum_handle_t handle, const char *how)
{
	struct pollfd entry = {.events = POLLIN};
	cs_error_t result = quorum_fd_get(handle, &entry.fd);

	if (strcmp(how, "blocking") == 0) {
		return quorum_dispatch(handle, CS_DISPATCH_BLOCKING);
	}
	while (result == CS_OK) {
		if (strcmp(how, "one") == 0) {
			result = quorum_dispatch(handle, CS_DISPATCH_ONE);
		} else if (poll(&entry, 1, -1) == 1) {
			/* Readable means that an event is queued: this does not block. */
			result = quorum_dispatch(handle, CS_DISPATCH_ONE);
		}
	}
	return result;
}

int main(int count, char *arguments[])
{
	quorum_handle_t handle;
	cs_error_t result;

	name_library("quorum_initialize");
	if (count != 3) {
		return 64;
	}
	result = open_model(&handle, (quorum_model_t)atoi(arguments[1]));
	if (result == CS_OK) {
		result = quorum_trackstart(handle, CS_TRACK_CHANGES);
	}
	if (result != CS_OK) {
		printf("no tracking: %s\n", cs_error_name(result));
		return 1;
	}
	printf("tracking\n");
	printf("dispatch = %s\n", cs_error_name(watch(handle, arguments[2])));
	printf("finalize = %s\n", cs_error_name(quorum_finalize(handle)));
	return 0;
}
