/* The functions of a quorum device, votequorum_qdevice_*(3). */
#include "manual_pages.h"

TEST(qdevice_register_does_not_activate_the_device)
{
	votequorum_handle_t handle = opened();
	struct votequorum_info info;

	returns(CS_OK, votequorum_qdevice_register(handle, DEVICE), "register");
	info = info_of(1);
	check(info.flags & VOTEQUORUM_INFO_QDEVICE_REGISTERED, "registered");
	check(!(info.flags & VOTEQUORUM_INFO_QDEVICE_ALIVE), "not alive");
	check(strcmp(info.qdevice_name, DEVICE) == 0, "name");
	check(info.qdevice_votes == 1, "votes are those of quorum.device.votes");
	check(info.total_votes == 3, "votes do not count yet");
	votequorum_qdevice_unregister(handle, DEVICE);
}

TEST(qdevice_register_name_has_at_most_254_characters)
{
	votequorum_handle_t handle = opened();
	char name[256];

	memset(name, 'n', 255);
	name[255] = 0;
	returns(CS_ERR_INVALID_PARAM, votequorum_qdevice_register(handle, name), "255 characters");
	name[254] = 0;
	returns(CS_OK, votequorum_qdevice_register(handle, name), "254 characters");
	votequorum_qdevice_unregister(handle, name);
}

static votequorum_ring_id_t current_ring(votequorum_handle_t handle)
{
	count = 0;
	votequorum_trackstart(handle, 0, CS_TRACK_CURRENT);
	votequorum_dispatch(handle, CS_DISPATCH_ALL);
	return seen[0].ring;
}

/* Registers a device and returns the ring that its polls must name. */
static votequorum_ring_id_t register_device(votequorum_handle_t handle)
{
	votequorum_qdevice_register(handle, DEVICE);
	return current_ring(handle);
}

/*
 * Polls, and returns whether the device's vote counts. Repeat it, as a real device does: on a busy machine, the ring
 * can change before a poll arrives, and the poll can expire before the test has seen its effect.
 */
static bool vote_counts_after_poll(votequorum_handle_t handle)
{
	votequorum_qdevice_poll(handle, DEVICE, 1, current_ring(handle));
	return info_of(1).total_votes == 4;
}

TEST(qdevice_poll_with_cast_vote_counts_the_votes)
{
	votequorum_handle_t handle = opened();
	votequorum_ring_id_t ring = register_device(handle);

	returns(CS_OK, votequorum_qdevice_poll(handle, DEVICE, 0, ring), "poll without cast_vote");
	check(WAIT_FOR(info_of(1).flags & VOTEQUORUM_INFO_QDEVICE_ALIVE), "alive");
	check(info_of(1).total_votes == 3, "votes do not count");
	returns(CS_OK, votequorum_qdevice_poll(handle, DEVICE, 1, ring), "poll with cast_vote");
	check(WAIT_FOR(info_of(1).total_votes == 4), "votes count");
	votequorum_qdevice_unregister(handle, DEVICE);
	check(WAIT_FOR(info_of(1).total_votes == 3), "unregister removes the votes");
}

TEST(qdevice_poll_for_another_ring_is_ignored)
{
	votequorum_handle_t handle = opened();
	votequorum_ring_id_t ring = register_device(handle);

	ring.seq += 4;
	returns(CS_ERR_MESSAGE_ERROR, votequorum_qdevice_poll(handle, DEVICE, 1, ring), "poll");
	check(!(info_of(1).flags & VOTEQUORUM_INFO_QDEVICE_ALIVE), "not alive");
	votequorum_qdevice_unregister(handle, DEVICE);
}

TEST(qdevice_poll_missing_for_timeout_removes_the_votes)
{
	votequorum_handle_t handle = opened();

	register_device(handle);
	check(WAIT_FOR(vote_counts_after_poll(handle)), "votes count");
	check(WAIT_FOR(info_of(1).total_votes == 3), "votes are removed");
	check(info_of(1).flags & VOTEQUORUM_INFO_QDEVICE_REGISTERED, "still registered");
	votequorum_qdevice_unregister(handle, DEVICE);
}

TEST(qdevice_update_changes_the_name)
{
	votequorum_handle_t handle = opened();

	register_device(handle);
	returns(CS_OK, votequorum_qdevice_update(handle, DEVICE, "other"), "update");
	check(WAIT_FOR(strcmp(info_of(1).qdevice_name, "other") == 0), "name");
	votequorum_qdevice_unregister(handle, "other");
}

TEST(qdevice_master_wins_makes_a_lone_node_quorate)
{
	votequorum_handle_t handle = opened();
	votequorum_ring_id_t ring;

	daemon_order("kill 2");
	daemon_order("kill 3");
	check(WAIT_FOR(!(info_of(1).flags & VOTEQUORUM_INFO_QUORATE)), "not quorate alone");
	ring = register_device(handle);
	returns(CS_OK, votequorum_qdevice_master_wins(handle, DEVICE, 1), "master_wins");
	returns(CS_OK, votequorum_qdevice_poll(handle, DEVICE, 1, ring), "poll");
	check(WAIT_FOR(info_of(1).flags & VOTEQUORUM_INFO_QUORATE), "quorate with the device");
	votequorum_qdevice_unregister(handle, DEVICE);
}

/* An alive device holds up the synchronization until it has polled on the new ring. */
TEST(overview_calls_are_answered_during_synchronization)
{
	votequorum_handle_t handle = tracker(), device = opened();
	votequorum_ring_id_t ring;
	int64_t before;

	register_device(device);
	check(WAIT_FOR(vote_counts_after_poll(device)), "device is alive");
	ring = current_ring(device);
	votequorum_dispatch(handle, CS_DISPATCH_ALL);
	count = 0;
	daemon_order("kill 3");
	while (count_of(NODELIST) == 0) {
		usleep(10000);
		votequorum_qdevice_poll(device, DEVICE, 1, ring);
		votequorum_dispatch(handle, CS_DISPATCH_ALL);
	}
	before = now_ms();
	check(info_of(1).node_id == 1, "getinfo is answered");
	check(now_ms() - before < 1000, "at once");
	check(count_of(QUORUM) == 0, "synchronization continues");
	returns(CS_OK, votequorum_qdevice_poll(device, DEVICE, 1, seen[0].ring), "poll on the new ring");
	while (count_of(QUORUM) == 0) {
		votequorum_dispatch(handle, CS_DISPATCH_ONE);
	}
	check(now_ms() - before < 5000, "the device's vote ends the synchronization");
	votequorum_qdevice_unregister(device, DEVICE);
}
