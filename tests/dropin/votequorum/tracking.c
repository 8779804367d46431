/* votequorum_trackstart(3) and votequorum_trackstop(3). */
#include "manual_pages.h"

TEST(trackstart_context_is_passed_to_callbacks)
{
	votequorum_handle_t handle = opened();

	returns(CS_OK, votequorum_trackstart(handle, 0x1122334455667788, CS_TRACK_CURRENT), "trackstart");
	votequorum_dispatch(handle, CS_DISPATCH_ALL);
	check(count == 2 && seen[0].context == 0x1122334455667788 && seen[1].context == seen[0].context,
	      "context");
}

TEST(trackstop_ends_notifications)
{
	votequorum_handle_t handle = tracker();

	returns(CS_OK, votequorum_trackstop(handle), "trackstop");
	votequorum_setexpected(handle, 5);
	check(WAIT_FOR(info_of(1).highest_expected == 5), "expected votes change");
	votequorum_dispatch(handle, CS_DISPATCH_ALL);
	check(count == 0, "no callback ran");
	votequorum_setexpected(handle, 4);
}
