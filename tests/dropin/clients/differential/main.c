/*
 * usage: differential alone|shared shm|socket LETTER SEQUENCES DAEMON_PID...
 *
 * Makes seeded random calls of all five libraries, also from inside callbacks. It prints every
 * result, every callback, and which descriptors are readable. A barrier follows each call that has
 * a delayed effect, so the output depends only on the seed and on the libraries.
 *
 * The letter "o" says that the libraries are the originals. Where docs/differences.md lists a
 * difference, the originals then get the call that ours must be equivalent to.
 *
 * On a shared cluster, the program stops in the middle of each sequence and lets the test change
 * the membership.
 */
#include <fcntl.h>
#include <sys/wait.h>
#include "sequences.h"
#include "library.h"

enum {
	STEPS_PER_SEQUENCE = 40,
	STEPS_AROUND_CHANGE = 300,
	MAX_NESTING = 3,
	/* Beyond a full socket or ring, the moment at which an event arrives is not determined. */
	MAX_QUEUED_EVENTS = 230,
	MAX_QUEUED_BYTES = 900000,
	FLOOD_TIMEOUT_MS = 60000,
	SEQUENCE_TIMEOUT_S = 300,
};

struct client clients[CLIENTS + 1];
int nesting;
char name_prefix;
bool shares_cluster;
bool has_small_sockets;
bool is_original;
bool is_flooding;

/* How many more steps the callbacks of this sequence may take. */
static int callback_steps;
static long callbacks;

static void take_step(struct client *client, const struct client *caller);

struct client *client_of(struct library *library, uint64_t handle)
{
	for (struct client *client = clients; client <= clients + CLIENTS; client++) {
		if (client->is_open && client->library == library && client->handle == handle) {
			return client;
		}
	}
	fail("a callback has run for a closed handle");
}

/* Records a callback's data, and sometimes makes further calls, which must leave the data alone. */
void in_callback(struct client *client, const void *data, size_t len)
{
	unsigned sum = checksum(data, len);

	callbacks++;
	record(client, "%zu bytes, checksum %x", len, sum);
	if (is_flooding) {
		return;
	}
	record(client, "poll %x", poll_events(client->fd, 0));
	if (nesting > MAX_NESTING || !one_in(7)) {
		return;
	}
	for (int steps = 1 + below(3); steps > 0 && callback_steps > 0 && client->is_open; steps--) {
		callback_steps--;
		take_step(one_in(3) ? &clients[below(CLIENTS)] : client, client);
	}
	if (checksum(data, len) != sum) {
		fail("a call has changed the data of the running callback");
	}
}

void dispatch(struct client *client, cs_dispatch_flags_t mode)
{
	bool was_open = client->is_open;

	if (mode == CS_DISPATCH_ONE && was_open && !poll_events(client->fd, 0)) {
		mode = CS_DISPATCH_ONE_NONBLOCKING;
	}
	record(client, "dispatch with mode %d", mode);
	nesting++;
	client->dispatches++;
	cs_error_t result = client->library->dispatch(client->handle, mode);
	client->dispatches--;
	nesting--;
	/* Difference: an event of a deleted tracker. */
	if (client->library == &libcmap && client->is_open && result == CS_ERR_BAD_HANDLE) {
		result = CS_OK;
	}
	record_result(client, "dispatch", result);
	if (was_open && !client->is_open) {
		barrier(client);
	}
}

/* Runs all callbacks of a client, without letting them cause further events. */
static void drain(struct client *client)
{
	int saved_steps = callback_steps;

	callback_steps = 0;
	dispatch(client, CS_DISPATCH_ALL);
	callback_steps = saved_steps;
}

/* Ensures that the library's clients can queue these events. In a callback, that can fail. */
bool make_room(struct library *library, long events, long bytes)
{
	if (library->queued_events + events > MAX_QUEUED_EVENTS ||
	    library->queued_bytes + bytes > MAX_QUEUED_BYTES / (has_small_sockets ? 6 : 1)) {
		if (nesting > 0) {
			return false;
		}
		for (struct client *client = clients; client < clients + CLIENTS; client++) {
			if (client->is_open && client->library == library) {
				drain(client);
			}
		}
		library->queued_events = 0;
		library->queued_bytes = 0;
	}
	library->queued_events += events;
	library->queued_bytes += bytes;
	return true;
}

static struct library *random_library(void)
{
	static struct library *const weighted[] = {
		&libcpg, &libcpg, &libcpg, &libvotequorum, &libvotequorum,
		&libquorum, &libcmap, &libcfg,
	};

	return weighted[below(sizeof(weighted) / sizeof(*weighted))];
}

static void initialize(struct client *client, struct library *library)
{
	*client = (struct client){.library = library, .node = 1 + below(NODES)};
	enter_node(client->node);
	client->is_open = library->initialize(client);
	if (!client->is_open) {
		/* Difference: the original writes a handle although it fails. */
		client->handle = 0;
		return;
	}
	MUST(library->fd_get(client->handle, &client->fd));
	record(client, "node %d, descriptor flags %x %x", client->node, fcntl(client->fd, F_GETFL),
	       fcntl(client->fd, F_GETFD));
}

static void finalize(struct client *client)
{
	if (client->library == &libcpg && client->is_open && !is_flooding && one_in(3)) {
		send_last_messages(client);
	}
	cs_error_t result = client->library->finalize(client->handle);

	/* Difference: cpg_finalize after the daemon's death. */
	if (client->library == &libcpg && client->has_lost_daemon && result == CS_ERR_LIBRARY) {
		result = CS_OK;
	}
	record_result(client, "finalize", result);
	if (client->is_open) {
		barrier(client);
	}
	client->is_open = false;
	client->tracks_shutdown = false;
	memset(client->cmap_trackers, 0, sizeof(client->cmap_trackers));
}

static void record_readiness(void)
{
	printf("%*spoll", 2 * nesting, "");
	for (struct client *client = clients; client < clients + CLIENTS; client++) {
		if (client->is_open) {
			printf(" %x", poll_events(client->fd, 0));
		}
	}
	putchar('\n');
}

static void fork_and_wait(void)
{
	if (fork() == 0) {
		_exit(0);
	}
	wait(NULL);
}

/*
 * Does one random thing with a client, whose handle may have been finalized. `caller` is the client
 * whose callback takes the step, or NULL.
 *
 * Difference: the original closes a connection only when its outermost dispatch returns. So a
 * callback does nothing more once its handle is finalized, and only the innermost dispatch has its
 * handle of libcpg finalized.
 */
static void take_step(struct client *client, const struct client *caller)
{
	bool is_unused = !client->is_open && client->dispatches == 0;
	bool may_finalize = client->library != &libcpg || client->dispatches == (client == caller);

	if (is_unused && (client->handle == 0 || one_in(2))) {
		initialize(client, random_library());
	} else if (one_in(50) && may_finalize) {
		finalize(client);
	} else if (one_in(200)) {
		fork_and_wait();
	} else if (one_in(10)) {
		dispatch(client, CS_DISPATCH_ALL);
	} else if (one_in(4)) {
		for (int left = 1 + below(5); left > 0 && (!caller || caller->is_open); left--) {
			dispatch(client, ONE_OF(CS_DISPATCH_ONE, CS_DISPATCH_ONE_NONBLOCKING));
		}
	} else {
		client->library->call(client);
	}
	if (!caller || caller->is_open) {
		record_readiness();
	}
}

static void take_steps(int steps, int used_clients)
{
	callback_steps = steps;
	for (int step = 0; step < steps; step++) {
		take_step(&clients[below(used_clients)], NULL);
	}
}

/* Only the callbacks of a flood are compared, because their moments are not determined. */
static void flood(struct library *library)
{
	struct client *client = &clients[CLIENTS];
	int mode = ONE_OF(CS_DISPATCH_ONE, CS_DISPATCH_ALL, CS_DISPATCH_ONE_NONBLOCKING);

	is_flooding = true;
	initialize(client, library);
	long goal = callbacks + library->flood(client);
	while (callbacks < goal) {
		if (!poll_events(client->fd, FLOOD_TIMEOUT_MS)) {
			fail("events of a flood are missing");
		}
		if (library->dispatch(client->handle, mode) != CS_OK) {
			fail("a readable descriptor had no event");
		}
	}
	record(client, "poll after the flood %x", poll_events(client->fd, 0));
	finalize(client);
	is_flooding = false;
}

/* The test answers with the number of nodes that run after the change. */
static void await_membership_change(void)
{
	int running_nodes;

	/* Difference: the original loses the queued events of a daemon that is killed. */
	for (struct client *client = clients; client < clients + CLIENTS; client++) {
		if (client->is_open && client->node == NODES) {
			drain(client);
		}
	}
	disconnect_barrier();
	puts("waiting for a change");
	fflush(stdout);
	if (scanf("%d", &running_nodes) != 1) {
		fail("the test has ended");
	}
	connect_barrier(running_nodes);
	for (struct client *client = clients; client < clients + CLIENTS; client++) {
		client->has_lost_daemon |= client->node > running_nodes;
	}
}

static void run_sequence(unsigned seed)
{
	printf("seed %u\n", seed);
	seed_random(seed);
	alarm(SEQUENCE_TIMEOUT_S);
	if (shares_cluster) {
		take_steps(STEPS_AROUND_CHANGE, CLIENTS);
		await_membership_change();
		take_steps(STEPS_AROUND_CHANGE, CLIENTS);
	} else {
		take_steps(STEPS_PER_SEQUENCE, 1 + below(CLIENTS));
		struct library *library = random_library();
		if (library->flood && one_in(20)) {
			flood(library);
		}
	}
	for (struct client *client = clients; client < clients + CLIENTS; client++) {
		if (client->is_open && one_in(2)) {
			drain(client);
		}
		if (client->is_open) {
			finalize(client);
		}
	}
	memset(clients, 0, sizeof(clients));
}

static long largest_socket_buffer(void)
{
	FILE *setting = fopen("/proc/sys/net/core/wmem_max", "r");
	long bytes;

	if (setting == NULL || fscanf(setting, "%ld", &bytes) != 1) {
		fail("wmem_max");
	}
	fclose(setting);
	return bytes;
}

int main(int argc, char **argv)
{
	if (argc != 5 + NODES) {
		fail("the number of arguments");
	}
	name_library("votequorum_dispatch");
	shares_cluster = strcmp(argv[1], "shared") == 0;
	has_small_sockets = strcmp(argv[2], "socket") == 0 && largest_socket_buffer() < 1 << 20;
	name_prefix = argv[3][0];
	is_original = name_prefix == 'o';
	find_nodes(argv + 5);
	connect_barrier(NODES);
	for (int seed = 1; seed <= atoi(argv[4]); seed++) {
		run_sequence(seed);
	}
	puts("end");
	return 0;
}
