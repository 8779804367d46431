/* votequorum_dispatch(3) and votequorum_fd_get(3). */
#include "manual_pages.h"

static void *expect_votes_later(void *votes)
{
	usleep(100000);
	votequorum_setexpected(opened(), *(unsigned *)votes);
	return NULL;
}

TEST(dispatch_one_blocks_until_a_callback_ran)
{
	votequorum_handle_t handle = tracker();
	unsigned votes = info_of(1).highest_expected;
	int64_t before = now_ms();
	pthread_t thread;

	votes++;
	pthread_create(&thread, NULL, expect_votes_later, &votes);
	returns(CS_OK, votequorum_dispatch(handle, CS_DISPATCH_ONE), "dispatch");
	check(now_ms() - before >= 90, "blocked");
	check(count == 1, "one callback ran");
	pthread_join(thread, NULL);
	votequorum_setexpected(handle, votes - 1);
}

TEST(dispatch_all_runs_waiting_callbacks_without_blocking)
{
	votequorum_handle_t handle = opened();

	returns(CS_OK, votequorum_dispatch(handle, CS_DISPATCH_ALL), "dispatch without callbacks");
	votequorum_trackstart(handle, 0, CS_TRACK_CURRENT);
	votequorum_trackstart(handle, 0, CS_TRACK_CURRENT);
	returns(CS_OK, votequorum_dispatch(handle, CS_DISPATCH_ALL), "dispatch");
	check(count == 4, "all callbacks ran");
}

static void finalize_after_third(votequorum_handle_t handle, uint64_t context, uint32_t quorate,
				 uint32_t entries, votequorum_node_t list[])
{
	note_quorum(handle, context, quorate, entries, list);
	if (count == 3) {
		votequorum_finalize(handle);
	}
}

TEST(dispatch_blocking_runs_callbacks_until_the_handle_is_finalized)
{
	votequorum_callbacks_t only = {.votequorum_quorum_notify_fn = finalize_after_third};
	votequorum_handle_t handle;

	votequorum_initialize(&handle, &only);
	for (int i = 0; i < 4; i++) {
		votequorum_trackstart(handle, 0, CS_TRACK_CURRENT);
	}
	returns(CS_ERR_BAD_HANDLE, votequorum_dispatch(handle, CS_DISPATCH_BLOCKING), "dispatch");
	check(count == 3, "no callback after finalize");
}

TEST(dispatch_one_nonblocking_runs_at_most_one_callback)
{
	votequorum_handle_t handle = opened();

	returns(CS_ERR_TRY_AGAIN, votequorum_dispatch(handle, CS_DISPATCH_ONE_NONBLOCKING),
		"dispatch without a callback");
	votequorum_trackstart(handle, 0, CS_TRACK_CURRENT);
	returns(CS_OK, votequorum_dispatch(handle, CS_DISPATCH_ONE_NONBLOCKING), "dispatch");
	check(count == 1, "one callback ran");
}

TEST(fd_get_poll_says_when_dispatch_does_not_block)
{
	votequorum_handle_t handle = opened();
	struct pollfd entry = {.events = POLLIN};

	returns(CS_OK, votequorum_fd_get(handle, &entry.fd), "fd_get");
	check(poll(&entry, 1, 0) == 0, "not readable without a callback");
	votequorum_trackstart(handle, 0, CS_TRACK_CURRENT);
	check(poll(&entry, 1, 1000) == 1, "readable with a callback");
	votequorum_dispatch(handle, CS_DISPATCH_ALL);
	check(poll(&entry, 1, 0) == 0, "not readable afterwards");
}
