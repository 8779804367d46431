/*
 * Multicasts numbered messages, prints every callback of libcpg and libquorum, and connects again when corosync has ended.
 * witness.rs reads the lines.
 */
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <corosync/cpg.h>
#include <corosync/quorum.h>

#define INTERVAL_MS 50
/* The original library spins once the socket of a paused corosync is full. */
#define IN_FLIGHT 5

static unsigned int local;
static uint64_t sent, returned;
static size_t nodes_in_ring, nodes_in_group;

/* A file tells the test that a witness in this ring has not joined yet. */
static void publish_absence(void)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/incomplete.%u", getenv("QUORATE_SHARED_DIR"), local);
	if (nodes_in_group < nodes_in_ring) {
		close(creat(path, 0644));
	} else {
		unlink(path);
	}
}

static int64_t now_ms(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void print_nodes(const uint32_t *nodes, size_t count)
{
	printf(" ");
	for (size_t i = 0; i < count; i++) {
		printf("%" PRIu32 ",", nodes[i]);
	}
}

static void print_processes(const struct cpg_address *processes, size_t count)
{
	printf(" ");
	for (size_t i = 0; i < count; i++) {
		printf("%" PRIu32 ",", processes[i].nodeid);
	}
}

static void group_changed(cpg_handle_t handle, const struct cpg_name *group,
			  const struct cpg_address *members, size_t member_count,
			  const struct cpg_address *left, size_t left_count,
			  const struct cpg_address *joined, size_t joined_count)
{
	uint32_t reason = left_count > 0 ? left->reason : joined_count > 0 ? joined->reason : 0;
	int is_of_node = reason == CPG_REASON_NODEDOWN || reason == CPG_REASON_NODEUP;

	(void)handle, (void)group;
	printf("group");
	print_processes(members, member_count);
	print_processes(joined, joined_count);
	print_processes(left, left_count);
	printf(" %s\n", is_of_node ? "node" : "process");
	nodes_in_group = member_count;
	publish_absence();
}

static void ring_changed(cpg_handle_t handle, struct cpg_ring_id ring, uint32_t count,
			 const uint32_t *members)
{
	(void)handle, (void)count, (void)members;
	printf("ring %" PRIu32 " %" PRIu64 "\n", ring.nodeid, ring.seq);
}

static void delivered(cpg_handle_t handle, const struct cpg_name *group, uint32_t node,
		      uint32_t pid, void *message, size_t len)
{
	uint64_t number;

	(void)handle, (void)group, (void)pid, (void)len;
	memcpy(&number, message, sizeof(number));
	printf("message %" PRIu32 " %" PRIu64 "\n", node, number);
	if (node == local) {
		returned = number;
	}
}

static void nodes_changed(quorum_handle_t handle, struct quorum_ring_id ring,
			  uint32_t member_count, const uint32_t *members, uint32_t joined_count,
			  const uint32_t *joined, uint32_t left_count, const uint32_t *left)
{
	(void)handle, (void)ring;
	printf("nodelist");
	print_nodes(members, member_count);
	print_nodes(joined, joined_count);
	print_nodes(left, left_count);
	printf("\n");
	nodes_in_ring = member_count;
	publish_absence();
}

static void quorum_changed(quorum_handle_t handle, uint32_t quorate, struct quorum_ring_id ring,
			   uint32_t count, const uint32_t *members)
{
	(void)handle, (void)ring, (void)count, (void)members;
	printf("quorate %" PRIu32 "\n", quorate);
}

/* Returns when corosync has ended. */
static void serve(cpg_handle_t cpg, quorum_handle_t quorum)
{
	struct pollfd ready[2] = {{.events = POLLIN}, {.events = POLLIN}};
	int64_t next = now_ms();

	cpg_fd_get(cpg, &ready[0].fd);
	quorum_fd_get(quorum, &ready[1].fd);
	returned = sent;
	while (cpg_dispatch(cpg, CS_DISPATCH_ALL) == CS_OK &&
	       quorum_dispatch(quorum, CS_DISPATCH_ALL) == CS_OK) {
		int64_t now = now_ms();

		if (now >= next) {
			uint64_t number = sent + 1;
			struct iovec part = {&number, sizeof(number)};

			next = now + INTERVAL_MS;
			if (sent - returned < IN_FLIGHT &&
			    cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &part, 1) == CS_OK) {
				sent = number;
			}
		}
		poll(ready, 2, (int)(next - now));
	}
}

int main(void)
{
	struct cpg_name group = {7, "witness"};
	cpg_model_v1_data_t cpg_model = {CPG_MODEL_V1, delivered, group_changed, ring_changed,
					 CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF};
	quorum_model_v1_data_t quorum_model = {QUORUM_MODEL_V1, quorum_changed, nodes_changed};

	setvbuf(stdout, NULL, _IOLBF, 0);
	/* The numbers also rise across a power cut. */
	sent = (uint64_t)now_ms();
	for (;; usleep(INTERVAL_MS * 1000)) {
		cpg_handle_t cpg = 0;
		quorum_handle_t quorum = 0;
		uint32_t type;

		if (quorum_model_initialize(&quorum, QUORUM_MODEL_V1,
					    (quorum_model_data_t *)&quorum_model, &type, NULL) == CS_OK &&
		    quorum_trackstart(quorum, CS_TRACK_CURRENT | CS_TRACK_CHANGES) == CS_OK &&
		    cpg_model_initialize(&cpg, CPG_MODEL_V1, (cpg_model_data_t *)&cpg_model, NULL) == CS_OK &&
		    cpg_local_get(cpg, &local) == CS_OK && cpg_join(cpg, &group) == CS_OK) {
			printf("connected\n");
			serve(cpg, quorum);
			printf("disconnected\n");
			nodes_in_ring = nodes_in_group = 0;
			publish_absence();
		}
		cpg_finalize(cpg);
		quorum_finalize(quorum);
	}
}
