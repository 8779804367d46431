/* Random calls of libvotequorum. */
#include "sequences.h"

static void on_quorum(uint64_t handle, uint64_t context, uint32_t quorate, uint32_t count,
		      votequorum_node_t *nodes)
{
	struct client *client = client_of(&libvotequorum, handle);

	record(client, "on_quorum %u, context %lu", quorate, context);
	in_callback(client, nodes, count * sizeof(*nodes));
}

static void on_nodelist(uint64_t handle, uint64_t context, votequorum_ring_id_t ring,
			uint32_t count, uint32_t *nodes)
{
	struct client *client = client_of(&libvotequorum, handle);

	record(client, "on_nodelist of %u, context %lu", count, context);
	record_ring(client, ring.nodeid, ring.seq);
	in_callback(client, nodes, count * sizeof(*nodes));
}

static void on_expected_votes(uint64_t handle, uint64_t context, uint32_t votes)
{
	struct client *client = client_of(&libvotequorum, handle);

	record(client, "on_expected_votes %u, context %lu", votes, context);
	in_callback(client, NULL, 0);
}

static bool initialize(struct client *client)
{
	votequorum_callbacks_t callbacks = {
		.votequorum_quorum_notify_fn = RARELY_NULL(on_quorum),
		.votequorum_expectedvotes_notify_fn = RARELY_NULL(on_expected_votes),
		.votequorum_nodelist_notify_fn = RARELY_NULL(on_nodelist),
	};

	return INITIALIZE(client, votequorum_initialize, &callbacks);
}

static void track(struct client *client)
{
	int calls = burst_length();

	if (!make_room(&libvotequorum, 2 * calls, 0)) {
		return;
	}
	for (; calls > 0; calls--) {
		CALL(client, votequorum_trackstart, below(1000),
		     ONE_OF(CS_TRACK_CURRENT, CS_TRACK_CHANGES, CS_TRACK_CHANGES_ONLY));
	}
}

static void get_info(struct client *client)
{
	struct votequorum_info info;

	if (CALL(client, votequorum_getinfo, below(NODES + 2), &info)) {
		record(client, "info %u %u %u %u %u %u %u %x %u %s", info.node_id, info.node_state,
		       info.node_votes, info.node_expected_votes, info.highest_expected,
		       info.total_votes, info.quorum, info.flags, info.qdevice_votes,
		       info.qdevice_name);
	}
}

static void change_votes(struct client *client)
{
	const char *device = one_in(10) ? "other" : "device";
	votequorum_ring_id_t ring = ring_of(client->node);

	if (shares_cluster || !make_room(&libvotequorum, 6, 0) || !make_room(&libquorum, 4, 0)) {
		return;
	}
	switch (below(9)) {
	case 0:
		CALL(client, votequorum_setexpected, below(5) * NODES);
		break;
	case 1:
		CALL(client, votequorum_setvotes, below(NODES + 2), ONE_OF(1, 1, 1, 2, 4));
		break;
	case 2:
		CALL(client, votequorum_qdevice_register, "device");
		break;
	case 3:
		CALL(client, votequorum_qdevice_unregister, device);
		break;
	case 4:
		CALL(client, votequorum_qdevice_update, device, "device");
		break;
	case 5:
		CALL(client, votequorum_qdevice_master_wins, device, one_in(5));
		break;
	default:
		ring.seq += one_in(5);
		CALL(client, votequorum_qdevice_poll, device, one_in(2), ring);
	}
	/* A daemon can answer the first message of a change with a second one. */
	barrier(client);
	barrier(client);
}

static void call(struct client *client)
{
	if (one_in(3)) {
		track(client);
	} else if (one_in(2)) {
		change_votes(client);
	} else if (one_in(2)) {
		get_info(client);
	} else if (one_in(3)) {
		CALL(client, votequorum_trackstop);
	} else {
		USE_CONTEXT(client, votequorum);
	}
}

static long flood(struct client *client)
{
	long calls = ONE_OF(150, 300, 600, 2500);

	for (long context = 0; context < calls; context++) {
		MUST(votequorum_trackstart(client->handle, context, CS_TRACK_CURRENT));
	}
	return 2 * calls;
}

struct library libvotequorum = {
	.name = "votequorum",
	.initialize = initialize,
	.call = call,
	.flood = flood,
	.dispatch = votequorum_dispatch,
	.fd_get = votequorum_fd_get,
	.finalize = votequorum_finalize,
};
