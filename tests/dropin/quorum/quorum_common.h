/*
 * Callbacks of libquorum that print their arguments. Handles are not printed, and ring numbers are relative to the
 * first one.
 */
#ifndef QUORATE_TESTS_QUORUM_COMMON_H
#define QUORATE_TESTS_QUORUM_COMMON_H

#include <inttypes.h>
#include <poll.h>
#include <stdint.h>
#include <string.h>
#include <corosync/quorum.h>
#include "cs_error.h"
#include "library.h"

#define UNUSED __attribute__((unused))

static int64_t ring_number(uint64_t sequence)
{
	static uint64_t first;

	if (first == 0) {
		first = sequence;
	}
	return (int64_t)(sequence - first);
}

static void print_nodes(const char *name, uint32_t entries, const uint32_t *nodes)
{
	printf(" %s=", name);
	for (uint32_t i = 0; i < entries; i++) {
		printf("%s%u", i ? "," : "", nodes[i]);
	}
}

static void on_notification(quorum_handle_t handle, uint32_t quorate, uint64_t ring_seq, uint32_t entries,
			    uint32_t *nodes)
{
	(void)handle;
	printf("  event notification quorate=%u ring=%+" PRId64, quorate, ring_number(ring_seq));
	print_nodes("nodes", entries, nodes);
	printf("\n");
	/* The list is the program's. */
	memset(nodes, 0, entries * sizeof(*nodes));
}

static void on_quorum(quorum_handle_t handle, uint32_t quorate, struct quorum_ring_id ring, uint32_t entries,
		      const uint32_t *nodes)
{
	(void)handle;
	printf("  event quorum quorate=%u ring=%u.%+" PRId64, quorate, ring.nodeid, ring_number(ring.seq));
	print_nodes("nodes", entries, nodes);
	printf("\n");
}

static void on_nodelist(quorum_handle_t handle, struct quorum_ring_id ring, uint32_t members,
			const uint32_t *member_list, uint32_t joined, const uint32_t *joined_list, uint32_t left,
			const uint32_t *left_list)
{
	(void)handle;
	printf("  event nodelist ring=%u.%+" PRId64, ring.nodeid, ring_number(ring.seq));
	print_nodes("nodes", members, member_list);
	print_nodes("joined", joined, joined_list);
	print_nodes("left", left, left_list);
	printf("\n");
}

UNUSED static quorum_callbacks_t callbacks = {.quorum_notify_fn = on_notification};

/* The model is not read in these. */
UNUSED static quorum_model_v0_data_t model_v0 = {
	.model = QUORUM_MODEL_V1,
	.quorum_notify_fn = on_notification,
};
UNUSED static quorum_model_v1_data_t model_v1 = {
	.model = QUORUM_MODEL_V0,
	.quorum_notify_fn = on_quorum,
	.nodelist_notify_fn = on_nodelist,
};

/* Connects with all callbacks of the model. */
static inline cs_error_t open_model(quorum_handle_t *handle, quorum_model_t model)
{
	void *data = model == QUORUM_MODEL_V0 ? (void *)&model_v0 : (void *)&model_v1;

	return quorum_model_initialize(handle, model, data, NULL, NULL);
}

#endif
