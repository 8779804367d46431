/* votequorum_setexpected(3) and votequorum_setvotes(3). */
#include "manual_pages.h"

TEST(setexpected_changes_quorum)
{
	votequorum_handle_t handle = opened();

	returns(CS_OK, votequorum_setexpected(handle, 5), "setexpected");
	check(WAIT_FOR(info_of(1).highest_expected == 5), "expected votes");
	check(info_of(1).quorum == 3, "quorum is half of them, rounded up");
	returns(CS_OK, votequorum_setexpected(handle, 4), "setexpected as before");
	check(WAIT_FOR(info_of(1).highest_expected == 4), "expected votes as before");
}

TEST(setexpected_that_would_lose_quorum_is_refused)
{
	returns(CS_ERR_INVALID_PARAM, votequorum_setexpected(opened(), 100), "setexpected");
	check(info_of(1).flags & VOTEQUORUM_INFO_QUORATE, "still quorate");
}

TEST(setvotes_changes_the_votes_of_a_node)
{
	votequorum_handle_t handle = opened();

	returns(CS_OK, votequorum_setvotes(handle, 2, 2), "setvotes");
	check(WAIT_FOR(info_of(2).node_votes == 2), "node_votes");
	returns(CS_OK, votequorum_setvotes(handle, 2, 1), "setvotes as before");
	check(WAIT_FOR(info_of(2).node_votes == 1), "node_votes as before");
}

TEST(setvotes_that_would_lose_quorum_is_refused)
{
	returns(CS_ERR_INVALID_PARAM, votequorum_setvotes(opened(), 2, 0), "setvotes");
	check(info_of(1).flags & VOTEQUORUM_INFO_QUORATE, "still quorate");
}
