/* Follows votequorum, and connects again 200 ms after it has lost corosync. Ends after the second connection's first
 * notification.
 */
#include <poll.h>
#include <stdio.h>

#include <corosync/votequorum.h>

static int notified;

static void on_quorum(votequorum_handle_t handle, uint64_t context, uint32_t quorate,
		      uint32_t count, votequorum_node_t nodes[])
{
	(void)handle;
	(void)context;
	(void)count;
	(void)nodes;
	printf("quorate: %u\n", quorate);
	notified = 1;
}

static votequorum_handle_t connect_again(void)
{
	votequorum_callbacks_t callbacks = { .votequorum_quorum_notify_fn = on_quorum };
	votequorum_handle_t handle;

	for (;;) {
		if (votequorum_initialize(&handle, &callbacks) == CS_OK) {
			if (votequorum_trackstart(handle, 0, CS_TRACK_CHANGES) == CS_OK)
				return handle;
			votequorum_finalize(handle);
		}
		poll(NULL, 0, 200);
	}
}

int main(void)
{
	setvbuf(stdout, NULL, _IOLBF, 0);
	for (int connections = 1; ; connections++) {
		votequorum_handle_t handle = connect_again();

		printf("connected\n");
		notified = 0;
		while (votequorum_dispatch(handle, CS_DISPATCH_ONE) == CS_OK)
			if (notified && connections == 2)
				return 0;
		votequorum_finalize(handle);
	}
}
