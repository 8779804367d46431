/*
 * For the TESTs of this directory: what corosync's manual pages votequorum_*(3) say holds with both libraries, in a
 * cluster of three nodes and a quorum device with one vote. Tests are named after the page and the statement.
 */
#include "common.h"
#include "cs_error.h"
#include "test.h"

#include <pthread.h>

#define DEVICE "device"
#define UNKNOWN_NODE 99

enum kind { NODELIST = 1, QUORUM, EXPECTED_VOTES };

/* The notifications since clear(). */
static struct {
	enum kind kind;
	uint64_t context;
	unsigned entries;
	unsigned value;
	unsigned state_of_node_3;
	votequorum_ring_id_t ring;
} seen[64];
static unsigned count;

static void note_nodelist(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t ring,
			  uint32_t entries, uint32_t list[])
{
	(void)handle, (void)list;
	seen[count % 64].kind = NODELIST;
	seen[count % 64].context = context;
	seen[count % 64].entries = entries;
	seen[count++ % 64].ring = ring;
}

static void note_quorum(votequorum_handle_t handle, uint64_t context, uint32_t quorate,
			uint32_t entries, votequorum_node_t list[])
{
	(void)handle;
	seen[count % 64].kind = QUORUM;
	seen[count % 64].context = context;
	seen[count % 64].entries = 0;
	for (uint32_t i = 0; i < entries; i++) {
		/* A registered device is listed as well. */
		seen[count % 64].entries += list[i].nodeid != VOTEQUORUM_QDEVICE_NODEID;
		if (list[i].nodeid == 3) {
			seen[count % 64].state_of_node_3 = list[i].state;
		}
	}
	seen[count++ % 64].value = quorate;
}

static void note_expected_votes(votequorum_handle_t handle, uint64_t context, uint32_t votes)
{
	(void)handle;
	seen[count % 64].kind = EXPECTED_VOTES;
	seen[count % 64].context = context;
	seen[count++ % 64].value = votes;
}

static votequorum_callbacks_t callbacks = {
	.votequorum_quorum_notify_fn = note_quorum,
	.votequorum_expectedvotes_notify_fn = note_expected_votes,
	.votequorum_nodelist_notify_fn = note_nodelist,
};

UNUSED static unsigned count_of(enum kind kind)
{
	unsigned found = 0;

	for (unsigned i = 0; i < count; i++) {
		found += seen[i].kind == kind;
	}
	return found;
}

UNUSED static void returns(cs_error_t expected, cs_error_t result, const char *what)
{
	if (result == expected) {
		printf("ok %s: %s\n", what, cs_error_name(result));
	} else {
		printf("not ok %s: %s, not %s\n", what, cs_error_name(result), cs_error_name(expected));
	}
}

static votequorum_handle_t opened(void)
{
	votequorum_handle_t handle;
	cs_error_t result = votequorum_initialize(&handle, &callbacks);

	if (result != CS_OK) {
		returns(CS_OK, result, "votequorum_initialize");
		exit(1);
	}
	return handle;
}

/* Tracks changes and discards the initial notifications. */
UNUSED static votequorum_handle_t tracker(void)
{
	votequorum_handle_t handle = opened();

	votequorum_trackstart(handle, 7, CS_TRACK_CHANGES);
	votequorum_dispatch(handle, CS_DISPATCH_ALL);
	count = 0;
	return handle;
}

UNUSED static struct votequorum_info info_of(unsigned node)
{
	static votequorum_handle_t handle;
	struct votequorum_info info = {0};

	if (handle == 0) {
		handle = opened();
	}
	votequorum_getinfo(handle, node, &info);
	return info;
}

/* Evaluates the condition until it holds, for at most ten seconds. */
#define WAIT_FOR(condition)                                                                        \
	({                                                                                         \
		int64_t end = now_ms() + 10000;                                                    \
		bool holds;                                                                        \
		while (!(holds = (condition)) && now_ms() < end) {                                 \
			usleep(1000);                                                              \
		}                                                                                  \
		holds;                                                                             \
	})

int main(int arguments_count, char **arguments)
{
	start();
	return run_test(arguments_count, arguments);
}
