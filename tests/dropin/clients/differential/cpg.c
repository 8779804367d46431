/* Random calls of libcpg. */
#include <sys/uio.h>
#include "sequences.h"
#include <corosync/cpg.h>

enum { SHORT_GROUP, GROUP_WITH_NUL, LONGEST_GROUP, FLOOD_GROUP, OTHER_GROUP };

/* A longer message is sent in fragments. */
enum { LONGEST_WHOLE = 1047552 };

static struct cpg_name group_name(int group)
{
	struct cpg_name name = {.length = group == LONGEST_GROUP ? CPG_MAX_NAME_LENGTH : 5};

	memset(name.value, 'a' + group, name.length - (group == GROUP_WITH_NUL));
	name.value[0] = name_prefix;
	return name;
}

static void record_group(struct client *client, const struct cpg_name *group)
{
	record(client, "group %d %x", group->value[0] == name_prefix,
	       checksum(group->value + 1, group->length - 1));
}

static void record_members(struct client *client, const char *list,
			   const struct cpg_address *members, size_t count)
{
	/* Corosync sets the reason only of those who have left or joined. */
	bool has_reason = strcmp(list, "member") != 0;

	for (size_t i = 0; i < count; i++) {
		record(client, "%s on node %u, reason %u, own pid %d", list, members[i].nodeid,
		       has_reason ? members[i].reason : 0, members[i].pid == (uint32_t)getpid());
	}
}

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node,
		       uint32_t pid, void *data, size_t len)
{
	struct client *client = client_of(&libcpg, handle);

	record(client, "on_message from node %u, own pid %d, alignment %lu", node,
	       pid == (uint32_t)getpid(), (uintptr_t)data % 8);
	record_group(client, group);
	/* Real programs terminate a message in place, or overwrite it. */
	if (len < LONGEST_WHOLE) {
		((char *)data)[len] = '\0';
	}
	in_callback(client, data, len);
	memset(data, 0xee, len);
}

static void on_change(cpg_handle_t handle, const struct cpg_name *group,
		      const struct cpg_address *members, size_t count,
		      const struct cpg_address *left, size_t left_count,
		      const struct cpg_address *joined, size_t joined_count)
{
	struct client *client = client_of(&libcpg, handle);

	record(client, "on_change");
	record_members(client, "member", members, count);
	record_members(client, "left", left, left_count);
	record_members(client, "joined", joined, joined_count);
	in_callback(client, group->value + 1, group->length - 1);
}

static void on_ring(cpg_handle_t handle, struct cpg_ring_id ring, uint32_t count,
		    const uint32_t *nodes)
{
	struct client *client = client_of(&libcpg, handle);

	record(client, "on_ring");
	record_ring(client, ring.nodeid, ring.seq);
	in_callback(client, nodes, count * sizeof(*nodes));
}

/* Difference: a handle stays with its first group, while the original would hang or corrupt it. */
static struct cpg_name requested_name(struct client *client, const char *function)
{
	bool is_other = client->has_joined && one_in(3);

	if (is_other) {
		record(client, "%s by another name", function);
	}
	return group_name(is_other && !is_original ? OTHER_GROUP : client->cpg_group);
}

static void join(struct client *client)
{
	struct cpg_name group = requested_name(client, "join");

	if (make_room(&libcpg, 3, 0) && CALL(client, cpg_join, &group)) {
		client->has_joined = true;
		barrier(client);
	}
}

static void leave(struct client *client)
{
	struct cpg_name group = requested_name(client, "leave");

	if (make_room(&libcpg, 1, 0) && CALL(client, cpg_leave, &group)) {
		barrier(client);
	}
}

static bool initialize(struct client *client)
{
	cpg_callbacks_t callbacks = {on_message, on_change};
	cpg_model_v1_data_t model = {
		CPG_MODEL_V1, RARELY_NULL(on_message), RARELY_NULL(on_change), RARELY_NULL(on_ring),
		ONE_OF(0, CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF),
	};
	bool is_open;

	if (is_flooding || one_in(2)) {
		is_open = INITIALIZE(client, cpg_initialize, &callbacks);
	} else {
		is_open = INITIALIZE(client, cpg_model_initialize, CPG_MODEL_V1, (void *)&model,
				     (void *)5);
	}
	client->cpg_group = ONE_OF(SHORT_GROUP, SHORT_GROUP, GROUP_WITH_NUL, LONGEST_GROUP);
	if (is_open && !is_flooding && !one_in(8)) {
		join(client);
	}
	return is_open;
}

static void multicast(struct client *client, size_t len)
{
	struct iovec parts[63];
	int count = len >= LONGEST_WHOLE ? 1 : ONE_OF(1, 1, 1, 1, 2, 2, 3, 9, 14, 15, 16, 17, 63);
	cs_error_t result;

	for (int i = 0; i < count; i++) {
		parts[i].iov_base = random_bytes();
		parts[i].iov_len = i == count - 1 ? len : below(2 * len / (count - i) + 1);
		len -= parts[i].iov_len;
	}
	/* Difference: the original ends a fragment with each part, so it gets the message whole. */
	if (parts[0].iov_len >= LONGEST_WHOLE && one_in(2) && !is_original) {
		parts[count++] = (struct iovec){(char *)parts[0].iov_base + 100, parts[0].iov_len - 100};
		parts[0].iov_len = 100;
	}
	for (;; usleep(1000)) {
		result = cpg_mcast_joined(client->handle, CPG_TYPE_AGREED, parts, count);
		if (result != CS_ERR_TRY_AGAIN || client->has_lost_daemon) {
			break;
		}
	}
	record_result(client, "cpg_mcast_joined", result);
}

/* Difference: while a burst still fills the socket, the original refuses a call, and ours waits. */
static cs_error_t get_local_node(struct client *client, unsigned *id)
{
	cs_error_t result;

	while ((result = cpg_local_get(client->handle, id)) == CS_ERR_TRY_AGAIN &&
	       is_original && !client->has_lost_daemon) {
		usleep(1000);
	}
	return result;
}

/* Returns when the client's messages are queued for their receivers. */
static void flush(struct client *client)
{
	unsigned id;

	if (record_result(client, "cpg_local_get", get_local_node(client, &id))) {
		record(client, "node %u", id);
		barrier(client);
	}
}

static void send_burst(struct client *client)
{
	int messages = burst_length();
	bool is_large = messages <= 12 && !has_small_sockets && one_in(3);

	if (!make_room(&libcpg, messages, messages * (is_large ? 70000 : 1400))) {
		return;
	}
	for (; messages > 0; messages--) {
		/* These lengths nearly fill the buffer on the stack, or a part of a batch. */
		size_t large = ONE_OF(20, 8192, 8260, 16200, 32580, 65348) + below(9);

		multicast(client, is_large ? large : below(one_in(4) ? 1100 : 41));
	}
	flush(client);
}

/* Nothing waits for these messages but the end of the session, which the Rust API only drops. */
void send_last_messages(struct client *client)
{
	int messages = burst_length();

	/* Difference: whether the original notices a daemon's death in time is not determined. */
	if (client->has_lost_daemon || !make_room(&libcpg, messages, messages * 300)) {
		return;
	}
	for (; messages > 0; messages--) {
		multicast(client, below(41));
	}
	/* The original's finalize cannot be repeated if it is refused, so its socket must have room. */
	if (is_original) {
		unsigned id;

		get_local_node(client, &id);
	}
	record(client, "finalize right after messages");
}

static void iterate(struct client *client)
{
	struct cpg_name group = group_name(client->cpg_group);
	bool is_one_group = shares_cluster || one_in(3);
	int kind = is_one_group ? CPG_ITERATION_ONE_GROUP
				: ONE_OF(CPG_ITERATION_NAME_ONLY, CPG_ITERATION_ALL);
	struct cpg_iteration_description_t entry;
	cpg_iteration_handle_t iteration;

	if (!CALL(client, cpg_iteration_initialize, kind, is_one_group ? &group : NULL, &iteration)) {
		return;
	}
	for (int left = burst_length(); left > 0; left--) {
		if (!record_result(client, "next", cpg_iteration_next(iteration, &entry))) {
			break;
		}
		record_group(client, &entry.group);
		record(client, "node %u", entry.nodeid);
	}
	if (!one_in(4)) {
		record_result(client, "cpg_iteration_finalize", cpg_iteration_finalize(iteration));
	}
}

static void query(struct client *client)
{
	struct cpg_name group = group_name(client->cpg_group);
	struct cpg_address members[CPG_MEMBERS_MAX];
	int count = CPG_MEMBERS_MAX;
	cpg_flow_control_state_t flow;
	uint32_t size;

	if (CALL(client, cpg_membership_get, &group, members, &count)) {
		record_members(client, "member", members, count);
	}
	if (CALL(client, cpg_max_atomic_msgsize_get, &size)) {
		record(client, "size %u", size);
	}
	if (CALL(client, cpg_flow_control_state_get, &flow)) {
		record(client, "flow control %d", flow);
	}
}

static void call(struct client *client)
{
	if (one_in(16)) {
		join(client);
	} else if (one_in(32)) {
		leave(client);
	} else if (one_in(16)) {
		iterate(client);
	} else if (one_in(12)) {
		query(client);
	} else if (one_in(8)) {
		USE_CONTEXT(client, cpg);
	} else {
		send_burst(client);
	}
}

static long flood(struct client *client)
{
	struct cpg_name group = group_name(FLOOD_GROUP);
	bool is_large = !has_small_sockets && one_in(2);
	long messages = is_large ? 6 : ONE_OF(150, 300, 600, 2500);

	MUST(cpg_join(client->handle, &group));
	barrier(client);
	for (long i = 0; i < messages; i++) {
		if (is_large) {
			multicast(client, ONE_OF(9, 9, 9000, 300000, LONGEST_WHOLE, LONGEST_WHOLE + 1,
						 (1 << 20) - 100, 2 * LONGEST_WHOLE, 2200000));
			flush(client);
		} else {
			multicast(client, below(700));
		}
	}
	/* The join causes a callback too. */
	return messages + 1;
}

struct library libcpg = {
	.name = "cpg",
	.initialize = initialize,
	.call = call,
	.flood = flood,
	.dispatch = cpg_dispatch,
	.fd_get = cpg_fd_get,
	.finalize = cpg_finalize,
};
