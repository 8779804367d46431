/* votequorum_getinfo(3). */
#include "manual_pages.h"

TEST(getinfo_node_members_are_of_the_requested_node)
{
	struct votequorum_info one = info_of(1), two = info_of(2);

	check(one.node_id == 1 && two.node_id == 2, "node_id");
	check(two.node_state == VOTEQUORUM_NODESTATE_MEMBER, "node_state");
	check(two.node_votes == 1, "node_votes");
	check(one.total_votes == 3 && two.total_votes == 3, "total_votes are of the cluster");
	check(one.quorum == 3 && two.quorum == 3, "quorum is of the cluster");
	check(one.flags & VOTEQUORUM_INFO_QUORATE, "flags");
}

TEST(getinfo_unknown_node_returns_not_exist)
{
	struct votequorum_info info;

	returns(CS_ERR_NOT_EXIST, votequorum_getinfo(opened(), UNKNOWN_NODE, &info), "getinfo");
}

TEST(getinfo_failed_node_is_dead)
{
	daemon_order("kill 3");
	check(WAIT_FOR(info_of(3).node_state == VOTEQUORUM_NODESTATE_DEAD), "node_state");
}
