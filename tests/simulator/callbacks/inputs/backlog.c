/* Lets the notifications of expected votes from 4 to 9 pile up, and hangs in the one for 6. */
#include <unistd.h>
#include <corosync/votequorum.h>

static void on_expected_votes(votequorum_handle_t handle, uint64_t context, uint32_t votes)
{
	if (votes == 6)
		pause();
}

int main(void)
{
	votequorum_callbacks_t callbacks = {.votequorum_expectedvotes_notify_fn = on_expected_votes};
	votequorum_handle_t handle;

	votequorum_initialize(&handle, &callbacks);
	votequorum_trackstart(handle, 0, CS_TRACK_CHANGES_ONLY);
	for (int votes = 4; votes <= 9; votes++) {
		votequorum_setvotes(handle, 1, votes);
		usleep(100000);
	}
	return votequorum_dispatch(handle, CS_DISPATCH_ALL);
}
