/* Random calls of libcfg. */
#include <sys/wait.h>
#include "sequences.h"
#include <corosync/cfg.h>

enum { UNKNOWN_NODE = 99, SHUTDOWN_TIMEOUT_MS = 60000 };

static void on_shutdown(uint64_t handle, corosync_cfg_shutdown_flags_t flags)
{
	struct client *client = client_of(&libcfg, handle);

	record(client, "on_shutdown %d", flags);
	CALL(client, corosync_cfg_replyto_shutdown, COROSYNC_CFG_SHUTDOWN_FLAG_NO);
}

static bool initialize(struct client *client)
{
	return INITIALIZE(client, corosync_cfg_initialize, &(corosync_cfg_callbacks_t){on_shutdown});
}

/* Difference: the original leaks a connection that has replied, which would go on tracking. */
static cs_error_t finalize(uint64_t handle)
{
	corosync_cfg_trackstop(handle);
	return corosync_cfg_finalize(handle);
}

/* A child asks for a shutdown, and all clients that track the node refuse. */
static void refuse_shutdown(struct client *client)
{
	int status;

	if (!client->tracks_shutdown || shares_cluster || nesting > 0) {
		return;
	}
	enter_node(client->node);
	if (fork() == 0) {
		corosync_cfg_handle_t handle;

		MUST(corosync_cfg_initialize(&handle, NULL));
		_exit(corosync_cfg_try_shutdown(handle, COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST));
	}
	for (struct client *asked = clients; asked < clients + CLIENTS; asked++) {
		if (asked->tracks_shutdown && asked->node == client->node) {
			poll_events(asked->fd, SHUTDOWN_TIMEOUT_MS);
			dispatch(asked, CS_DISPATCH_ONE);
		}
	}
	wait(&status);
	record_result(client, "corosync_cfg_try_shutdown", WEXITSTATUS(status));
}

static void query_node(struct client *client)
{
	corosync_cfg_node_address_t addresses[8] = {0};
	struct corosync_cfg_node_status_v1 status;
	unsigned node = below(NODES + 2);
	int count;

	if (CALL(client, corosync_cfg_get_node_addrs, node, 1 + below(8), &count, addresses)) {
		record(client, "%d addresses, %x", count, checksum(addresses, sizeof(addresses)));
	}
	if (CALL(client, corosync_cfg_node_status_get, node, CFG_NODE_STATUS_V1, &status)) {
		record(client, "status %u %d %d %s", status.nodeid, status.reachable,
		       status.link_status[0].connected, status.link_status[0].dst_ipaddr);
	}
	if (CALL(client, corosync_cfg_local_get, &node)) {
		record(client, "node %u", node);
	}
}

static void query_links(struct client *client)
{
	char **names;
	char **texts;
	unsigned count;

	if (!CALL(client, corosync_cfg_ring_status_get, &names, &texts, &count)) {
		return;
	}
	for (unsigned link = 0; link < count; link++) {
		record(client, "link %s %s", names[link], texts[link]);
		free(names[link]);
		free(texts[link]);
	}
	free(names);
	free(texts);
}

static void call(struct client *client)
{
	switch (below(8)) {
	case 0:
		query_node(client);
		break;
	case 1:
		query_links(client);
		/* Difference: without its daemon, the original returns uninitialized memory. */
		if (!client->has_lost_daemon) {
			CALL(client, corosync_cfg_kill_node, UNKNOWN_NODE, "a reason");
		}
		break;
	case 2:
		CALL(client, corosync_cfg_reopen_log_files);
		break;
	case 3:
		CALL(client, corosync_cfg_trackstop);
		client->tracks_shutdown = false;
		break;
	case 4:
	case 5:
		client->tracks_shutdown = CALL(client, corosync_cfg_trackstart, 0);
		break;
	default:
		refuse_shutdown(client);
	}
}

struct library libcfg = {
	.name = "cfg",
	.initialize = initialize,
	.call = call,
	.dispatch = corosync_cfg_dispatch,
	.fd_get = corosync_cfg_fd_get,
	.finalize = finalize,
};
