/* votequorum_initialize(3), votequorum_finalize(3) and the context of a handle. */
#include "manual_pages.h"

TEST(initialize_twice_connections_are_independent)
{
	struct votequorum_info info;
	votequorum_handle_t one = opened(), two = opened();

	check(one != two, "handles differ");
	returns(CS_OK, votequorum_finalize(one), "finalize one");
	returns(CS_OK, votequorum_getinfo(two, 1, &info), "getinfo with the other");
}

TEST(initialize_callbacks_run_when_a_node_fails)
{
	votequorum_handle_t handle = tracker();
	unsigned nodelist = 0, quorum = 0;

	daemon_order("kill 3");
	while (count_of(NODELIST) == 0 || seen[count - 1].kind != QUORUM) {
		votequorum_dispatch(handle, CS_DISPATCH_ONE);
	}
	for (unsigned i = 0; i < count; i++) {
		if (seen[i].kind == NODELIST) {
			nodelist = i;
		} else if (seen[i].kind == QUORUM) {
			quorum = i;
		}
	}
	check(nodelist < quorum, "nodelist callback at the start of the transition, quorum callback after it");
	check(seen[nodelist].entries == 2, "nodelist callback has only active nodes");
	check(seen[nodelist].ring.seq != 0, "nodelist callback has the new ring id");
	check(seen[quorum].entries == 3, "quorum callback has all known nodes, up or down");
	check(seen[quorum].state_of_node_3 == VOTEQUORUM_NODESTATE_DEAD, "quorum callback has their state");
	/* Two votes of four: the device has not cast its own. */
	check(seen[quorum].value == 0, "quorum callback says whether the cluster is quorate");
}

TEST(initialize_expected_votes_change_runs_callback)
{
	votequorum_handle_t handle = tracker();
	unsigned before = info_of(1).highest_expected;

	returns(CS_OK, votequorum_setexpected(handle, before + 1), "setexpected");
	while (count_of(EXPECTED_VOTES) == 0) {
		votequorum_dispatch(handle, CS_DISPATCH_ONE);
	}
	check(seen[count - 1].value == before + 1, "expected votes");
	returns(CS_OK, votequorum_setexpected(handle, before), "setexpected as before");
}

TEST(initialize_device_without_effect_on_quorum_runs_no_quorum_callback)
{
	votequorum_handle_t handle = tracker(), device = opened();

	votequorum_qdevice_register(device, DEVICE);
	check(WAIT_FOR(info_of(1).flags & VOTEQUORUM_INFO_QDEVICE_REGISTERED), "registered");
	votequorum_dispatch(handle, CS_DISPATCH_ALL);
	/* A busy machine can lose the token, and each new ring runs both callbacks. */
	check(count_of(QUORUM) <= count_of(NODELIST), "no quorum callback without a new ring");
	votequorum_qdevice_unregister(device, DEVICE);
}

TEST(finalize_handle_is_not_usable_afterwards)
{
	votequorum_handle_t handle = opened();
	struct votequorum_info info;

	votequorum_trackstart(handle, 0, CS_TRACK_CURRENT);
	returns(CS_OK, votequorum_finalize(handle), "finalize");
	returns(CS_ERR_BAD_HANDLE, votequorum_getinfo(handle, 1, &info), "getinfo");
	returns(CS_ERR_BAD_HANDLE, votequorum_dispatch(handle, CS_DISPATCH_ALL), "dispatch");
	check(count == 0, "no callback ran");
}

TEST(context_get_returns_what_context_set_stored)
{
	votequorum_handle_t handle = opened();
	void *context = &handle;

	returns(CS_OK, votequorum_context_get(handle, &context), "context_get");
	check(context == NULL, "no context at first");
	returns(CS_OK, votequorum_context_set(handle, &handle), "context_set");
	returns(CS_OK, votequorum_context_get(handle, &context), "context_get");
	check(context == &handle, "context");
}
