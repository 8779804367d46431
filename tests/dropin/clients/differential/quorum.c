/* Random calls of libquorum, with both of its models. */
#include "sequences.h"
#include <corosync/quorum.h>

static void on_notification(uint64_t handle, uint32_t quorate, uint64_t seq, uint32_t count,
			    uint32_t *members)
{
	struct client *client = client_of(&libquorum, handle);

	record(client, "on_notification %u", quorate);
	record_ring(client, 0, seq);
	in_callback(client, members, count * sizeof(*members));
}

static void on_quorum(uint64_t handle, uint32_t quorate, struct quorum_ring_id ring, uint32_t count,
		      const uint32_t *members)
{
	struct client *client = client_of(&libquorum, handle);

	record(client, "on_quorum %u", quorate);
	record_ring(client, ring.nodeid, ring.seq);
	in_callback(client, members, count * sizeof(*members));
}

static void on_nodelist(uint64_t handle, struct quorum_ring_id ring, uint32_t count,
			const uint32_t *members, uint32_t joined_count, const uint32_t *joined,
			uint32_t left_count, const uint32_t *left)
{
	struct client *client = client_of(&libquorum, handle);

	record(client, "on_nodelist, joined %x, left %x",
	       checksum(joined, joined_count * sizeof(*joined)),
	       checksum(left, left_count * sizeof(*left)));
	record_ring(client, ring.nodeid, ring.seq);
	in_callback(client, members, count * sizeof(*members));
}

static bool initialize(struct client *client)
{
	quorum_callbacks_t callbacks = {RARELY_NULL(on_notification)};
	quorum_model_v1_data_t model = {
		QUORUM_MODEL_V1, RARELY_NULL(on_quorum), RARELY_NULL(on_nodelist),
	};
	uint32_t type = UINT32_MAX;
	bool is_open;

	if (is_flooding || one_in(2)) {
		is_open = INITIALIZE(client, quorum_model_initialize, QUORUM_MODEL_V1,
				     (void *)&model, &type, (void *)6);
	} else {
		is_open = INITIALIZE(client, quorum_initialize, &callbacks, &type);
	}
	record(client, "type %u", type);
	return is_open;
}

static void track(struct client *client)
{
	int calls = burst_length();

	if (!make_room(&libquorum, 2 * calls, 0)) {
		return;
	}
	for (; calls > 0; calls--) {
		CALL(client, quorum_trackstart,
		     ONE_OF(CS_TRACK_CURRENT, CS_TRACK_CHANGES, CS_TRACK_CHANGES_ONLY));
	}
}

static void call(struct client *client)
{
	int quorate;

	if (one_in(2)) {
		track(client);
	} else if (one_in(4)) {
		CALL(client, quorum_trackstop);
	} else if (one_in(2)) {
		USE_CONTEXT(client, quorum);
	} else if (CALL(client, quorum_getquorate, &quorate)) {
		record(client, "quorate %d", quorate);
	}
}

static long flood(struct client *client)
{
	long calls = ONE_OF(150, 300, 600, 2500);

	for (long i = 0; i < calls; i++) {
		MUST(quorum_trackstart(client->handle, CS_TRACK_CURRENT));
	}
	return 2 * calls;
}

struct library libquorum = {
	.name = "quorum",
	.initialize = initialize,
	.call = call,
	.flood = flood,
	.dispatch = quorum_dispatch,
	.fd_get = quorum_fd_get,
	.finalize = quorum_finalize,
};
