/* Lets one process have handles on all nodes, and wait until a call has had all of its effects. */
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <sys/uio.h>
#include "sequences.h"
#include <corosync/cpg.h>

/* Indexed by the node's id. */
static struct node {
	int network;
	int mounts;
	cpg_handle_t barrier;
	votequorum_ring_id_t ring;
} nodes[NODES + 1];

static int connected_nodes;
static bool has_message;

static int open_namespace(const char *pid, const char *kind)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%s/ns/%s", pid, kind);
	return open(path, O_RDONLY);
}

void find_nodes(char **daemon_pids)
{
	for (int node = 1; node <= NODES; node++) {
		nodes[node].network = open_namespace(daemon_pids[node - 1], "net");
		nodes[node].mounts = open_namespace(daemon_pids[node - 1], "mnt");
	}
}

/* Makes the next connection go to this node. */
void enter_node(int node)
{
	if (setns(nodes[node].network, 0) != 0 || setns(nodes[node].mounts, 0) != 0) {
		fail("setns");
	}
}

static void on_ring(uint64_t handle, uint64_t node, votequorum_ring_id_t ring, uint32_t count,
		    uint32_t *members)
{
	nodes[node].ring = ring;
}

static void read_ring(int node)
{
	votequorum_callbacks_t callbacks = {.votequorum_nodelist_notify_fn = on_ring};
	votequorum_handle_t handle;

	MUST(votequorum_initialize(&handle, &callbacks));
	MUST(votequorum_trackstart(handle, node, CS_TRACK_CURRENT));
	MUST(votequorum_dispatch(handle, CS_DISPATCH_ALL));
	MUST(votequorum_finalize(handle));
}

votequorum_ring_id_t ring_of(int node)
{
	return nodes[node].ring;
}

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node,
		       uint32_t pid, void *data, size_t len)
{
	has_message = true;
}

void connect_barrier(int running_nodes)
{
	struct cpg_name group = {2, {name_prefix, '!'}};
	cpg_callbacks_t callbacks = {.cpg_deliver_fn = on_message};

	for (int node = 1; node <= running_nodes; node++) {
		enter_node(node);
		MUST(cpg_initialize(&nodes[node].barrier, &callbacks));
		MUST(cpg_join(nodes[node].barrier, &group));
		MUST(cpg_dispatch(nodes[node].barrier, CS_DISPATCH_ONE));
		read_ring(node);
	}
	connected_nodes = running_nodes;
}

void disconnect_barrier(void)
{
	for (; connected_nodes > 0; connected_nodes--) {
		MUST(cpg_finalize(nodes[connected_nodes].barrier));
	}
}

/* Returns when all nodes of the client's ring have processed what its daemon has accepted. */
void barrier(const struct client *client)
{
	const struct node *sender = &nodes[client->node];
	unsigned id;

	if (client->has_lost_daemon) {
		return;
	}
	/* The daemon notices a closed connection at the latest while it serves this request. */
	MUST(cpg_local_get(sender->barrier, &id));
	MUST(cpg_mcast_joined(sender->barrier, CPG_TYPE_AGREED, &(struct iovec){"", 1}, 1));
	for (int node = 1; node <= connected_nodes; node++) {
		if (nodes[node].ring.nodeid != sender->ring.nodeid) {
			continue;
		}
		for (has_message = false; !has_message;) {
			MUST(cpg_dispatch(nodes[node].barrier, CS_DISPATCH_ONE));
		}
	}
}

/* Leaves out POLLERR, which only says whether a killed daemon had read its last byte. */
int poll_events(int fd, int timeout_ms)
{
	struct pollfd polled = {.fd = fd, .events = POLLIN};

	poll(&polled, 1, timeout_ms);
	return polled.revents & POLLHUP ? polled.revents & ~POLLERR : polled.revents;
}
