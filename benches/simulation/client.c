/* For a minute, waits for the events of quorum and asks for its state five times a second. */
#include <corosync/quorum.h>
#include <poll.h>

int main(void)
{
	struct pollfd events = { .events = POLLIN };
	quorum_handle_t handle;
	uint32_t type;
	int quorate;

	if (quorum_initialize(&handle, 0, &type) != CS_OK || quorum_fd_get(handle, &events.fd) != CS_OK)
		return 1;
	for (int round = 0; round < 300; round++)
		if (poll(&events, 1, 200) != 0 || quorum_getquorate(handle, &quorate) != CS_OK)
			return 1;
	return quorum_finalize(handle) != CS_OK;
}
