/*
 * Uses names, keys, values and messages of the largest size that corosync accepts, one less and one more, and prints
 * the results. Usage: limits PART
 */
#include <corosync/cfg.h>
#include <corosync/cmap.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>
#include "../cpg/cpg_common.h"

#define MIB (1 << 20)
#define AROUND(size, limit) for (size_t size = (limit) - 1; size <= (limit) + 1; size++)
#define SHOW(what, size, call) printf("%s of %zu: %s\n", what, (size_t)(size), cs_error_name(call))
/* Fewer events than the socket has room for notification bytes. */
#define BURST 250

static char buffer[3 * MIB];
static unsigned events;
static int is_quiet;

/* A string of this length, until the next call. */
static char *text(size_t length, char letter)
{
	static char letters[3 * MIB];

	memset(letters, letter, length);
	letters[length] = '\0';
	return letters;
}

static void on_change(cmap_handle_t handle, cmap_track_handle_t tracker, int32_t event,
		      const char *key, struct cmap_notify_value new, struct cmap_notify_value old,
		      void *user_data)
{
	(void)handle, (void)tracker, (void)event, (void)user_data;
	events++;
	if (!is_quiet) {
		printf("  event: %zu bytes, before %zu\n", new.len, old.len);
		printf("  key %zu, sums %x %x\n", strlen(key), sum_of(new.data, new.len),
		       sum_of(old.data, old.len));
	}
}

static cs_error_t track(cmap_handle_t handle, const char *prefix, cmap_track_handle_t *tracker)
{
	int32_t all = CMAP_TRACK_ADD | CMAP_TRACK_MODIFY | CMAP_TRACK_DELETE | CMAP_TRACK_PREFIX;

	return cmap_track_add(handle, prefix, all, on_change, NULL, tracker);
}

static void list(cmap_handle_t handle, const char *prefix)
{
	char key[CMAP_KEYNAME_MAXLEN + 1];
	cmap_iter_handle_t iteration;
	size_t length;
	cs_error_t result = cmap_iter_init(handle, prefix, &iteration);

	SHOW("prefix", strlen(prefix), result);
	while (result == CS_OK && cmap_iter_next(handle, iteration, key, &length, NULL) == CS_OK) {
		printf("  key of %zu, value of %zu\n", strlen(key), length);
	}
}

static void use_key(cmap_handle_t handle, size_t size)
{
	const char *key = text(size, 'k');
	cmap_track_handle_t tracker;
	cs_error_t tracked = track(handle, key, &tracker);

	SHOW("tracker", size, tracked);
	SHOW("key", size, cmap_set_uint32(handle, key, 1));
	SHOW("inc", size, cmap_inc(handle, key));
	SHOW("dec", size, cmap_dec(handle, key));
	SHOW("number", size, cmap_get_uint32(handle, key, &(uint32_t){ 0 }));
	SHOW("string", size, cmap_get_string(handle, key, &(char *){ NULL }));
	SHOW("length", size, cmap_get(handle, key, NULL, NULL, NULL));
	list(handle, key);
	SHOW("delete", size, cmap_delete(handle, key));
	SHOW("dispatch", size, cmap_dispatch(handle, CS_DISPATCH_ALL));
	if (tracked == CS_OK) {
		cmap_track_delete(handle, tracker);
	}
}

static void cmap_keys(void)
{
	cmap_handle_t handle;

	cmap_initialize(&handle);
	AROUND(size, CMAP_KEYNAME_MINLEN) {
		use_key(handle, size);
	}
	AROUND(size, CMAP_KEYNAME_MAXLEN) {
		use_key(handle, size);
	}
}

/* Corosync replies to a request before it frees its room in the ring, which a second large one may then lack. */
static cs_error_t set(cmap_handle_t handle, const char *key, const char *value, size_t size,
		      cmap_value_types_t type)
{
	cs_error_t result;
	int tries = 100;

	while ((result = cmap_set(handle, key, value, size, type)) == CS_ERR_TRY_AGAIN && --tries) {
		usleep(10000);
	}
	return result;
}

static void use_value(cmap_handle_t handle, size_t size, cmap_value_types_t type)
{
	char *string;
	cs_error_t result;

	SHOW("value", size, set(handle, "limit.value", text(size, 'a'), size, type));
	SHOW("other value", size, set(handle, "limit.value", text(size, 'b'), size, type));
	SHOW("read-only", size, set(handle, "totem.version", text(size, 'b'), size, type));
	for (size_t room = 16383; room <= 16386; room++) {
		size_t length = room;

		result = cmap_get(handle, "limit.value", buffer, &length, NULL);
		SHOW("buffer", room, result);
		printf("  %zu bytes, sum %x\n", length, result == CS_OK ? sum_of(buffer, length) : 0);
	}
	result = cmap_get_string(handle, "limit.value", &string);
	SHOW("string", result == CS_OK ? strlen(string) : 0, result);
	SHOW("number", size, cmap_get_uint64(handle, "limit.value", &(uint64_t){ 0 }));
	list(handle, "limit.");
	SHOW("delete", size, cmap_delete(handle, "limit.value"));
	SHOW("dispatch", size, cmap_dispatch(handle, CS_DISPATCH_ALL));
}

static void cmap_values(void)
{
	/* Empty, the longest value, the longest request, and the size of a ring. */
	const size_t limits[] = { 1, 16384, MIB - 296, MIB };
	cmap_track_handle_t tracker;
	cmap_handle_t handle;

	cmap_initialize(&handle);
	track(handle, "limit.", &tracker);
	for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++) {
		AROUND(size, limits[i]) {
			use_value(handle, size, CMAP_VALUETYPE_BINARY);
			use_value(handle, size, CMAP_VALUETYPE_STRING);
			SHOW("set_string", size, cmap_set_string(handle, "limit.value", text(size, 'c')));
			cmap_delete(handle, "limit.value");
		}
	}
}

static void cmap_statistics(void)
{
	const char *key = "stats.srp.orf_token_rx";
	cmap_handle_t handle;
	size_t length = 0;

	cmap_initialize_map(&handle, CMAP_MAP_STATS);
	printf("uint32 %s, ", cs_error_name(cmap_get_uint32(handle, key, &(uint32_t){ 0 })));
	printf("then %s\n", cs_error_name(cmap_get_uint64(handle, key, &(uint64_t){ 0 })));
	SHOW("uint8", 1, cmap_get_uint8(handle, key, &(uint8_t){ 0 }));
	SHOW("string", 0, cmap_get_string(handle, key, &(char *){ NULL }));
	SHOW("length", 0, cmap_get(handle, key, NULL, &length, NULL));
	SHOW("buffer", 8, cmap_get(handle, key, buffer, &length, NULL));
	printf("  %zu bytes\n", length);
}

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node,
		       uint32_t pid, void *message, size_t bytes)
{
	(void)handle, (void)node, (void)pid;
	events++;
	if (!is_quiet) {
		printf("  delivered %zu to %u, sum %x\n", bytes, group->length, sum_of(message, bytes));
	}
}

static void on_members(cpg_handle_t handle, const struct cpg_name *group,
		       const struct cpg_address *members, size_t count,
		       const struct cpg_address *left, size_t left_count,
		       const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)members, (void)left, (void)left_count, (void)joined, (void)joined_count;
	events++;
	printf("  %zu members in %u, sum %x\n", count, group->length,
	       sum_of(group->value, group->length));
}

/* Waits for the callback of a call that has succeeded. */
static void show_callback(cpg_handle_t handle, const char *what, size_t size, cs_error_t result)
{
	SHOW(what, size, result);
	for (unsigned before = events; result == CS_OK && events == before;) {
		result = cpg_dispatch(handle, CS_DISPATCH_ONE);
	}
}

static cpg_handle_t open_cpg(void)
{
	cpg_callbacks_t callbacks = { on_message, on_members };
	cpg_handle_t handle;

	cpg_initialize(&handle, &callbacks);
	return handle;
}

static void cpg_names(void)
{
	AROUND(size, CPG_MAX_NAME_LENGTH) {
		struct cpg_name group = named(text(size, 'g'));
		struct cpg_iteration_description_t found;
		struct cpg_address members[CPG_MEMBERS_MAX];
		cpg_iteration_handle_t iteration;
		cpg_handle_t handle = open_cpg();
		cs_error_t result;
		int count = 0;

		group.length = (uint32_t)size;
		show_callback(handle, "name", size, result = join(handle, &group));
		if (result == CS_OK) {
			show_callback(handle, "message", 1, multicast(handle, "m", 1));
		}
		SHOW("members", size, cpg_membership_get(handle, &group, members, &count));
		printf("  %d members\n", count);
		result = cpg_iteration_initialize(handle, CPG_ITERATION_ONE_GROUP, &group, &iteration);
		SHOW("iteration", size, result);
		while (result == CS_OK && cpg_iteration_next(iteration, &found) == CS_OK) {
			printf("  group of %u\n", found.group.length);
		}
		show_callback(handle, "leave", size, cpg_leave(handle, &group));
		cpg_finalize(handle);
	}
}

static void cpg_messages(void)
{
	struct cpg_name group = named("limits");
	cpg_handle_t handle = open_cpg();
	uint32_t atomic;
	void *zero_copy;

	cpg_max_atomic_msgsize_get(handle, &atomic);
	show_callback(handle, "name", 6, join(handle, &group));
	for (size_t i = 0; i < 4; i++) {
		AROUND(size, ((size_t[]){ 1, atomic, MIB, 2 * atomic })[i]) {
			show_callback(handle, "message", size, multicast(handle, text(size, 'm'), size));
		}
	}
	cpg_zcb_alloc(handle, MIB, &zero_copy);
	memset(zero_copy, 'z', MIB);
	/* A longer one that the original sends does not fit into the receivers' rings. */
	AROUND(size, atomic) {
		show_callback(handle, "zero copy", size,
			      cpg_zcb_mcast_joined(handle, CPG_TYPE_AGREED, zero_copy, size));
	}
	cpg_zcb_free(handle, zero_copy);
	show_callback(handle, "leave", 6, cpg_leave(handle, &group));
}

static void other_names(void)
{
	votequorum_callbacks_t none = { 0 };
	votequorum_handle_t handle;
	corosync_cfg_handle_t cfg;
	struct votequorum_info info;

	votequorum_initialize(&handle, &none);
	AROUND(size, VOTEQUORUM_QDEVICE_MAX_NAME_LEN - 1) {
		const char *name = text(size, 'd');

		votequorum_qdevice_register(handle, "d");
		SHOW("new name", size, votequorum_qdevice_update(handle, "d", name));
		/* The name changes when the cluster has ordered the message. */
		do {
			votequorum_getinfo(handle, 0, &info);
		} while (size < VOTEQUORUM_QDEVICE_MAX_NAME_LEN && strlen(info.qdevice_name) != size);
		SHOW("device", size, votequorum_qdevice_register(handle, name));
		printf("  name of %zu\n", strlen(info.qdevice_name));
		SHOW("poll", size, votequorum_qdevice_poll(handle, name, 0, (votequorum_ring_id_t){ 0 }));
		SHOW("master wins", size, votequorum_qdevice_master_wins(handle, name, 0));
		SHOW("unregister", size, votequorum_qdevice_unregister(handle, name));
		votequorum_qdevice_register(handle, name);
		SHOW("old name", size, votequorum_qdevice_update(handle, name, "d"));
		do {
			votequorum_getinfo(handle, 0, &info);
		} while (strlen(info.qdevice_name) != 1);
		votequorum_qdevice_unregister(handle, "d");
	}
	corosync_cfg_initialize(&cfg, NULL);
	AROUND(size, CS_MAX_NAME_LENGTH - 1) {
		SHOW("reason", size, corosync_cfg_kill_node(cfg, 99, text(size, 'r')));
	}
}

static void on_quorum(quorum_handle_t handle, uint32_t quorate, uint64_t ring, uint32_t count,
		      uint32_t *members)
{
	(void)handle, (void)quorate, (void)ring, (void)count, (void)members;
	events++;
}

/* All events of calls that have returned are there for one dispatch, also large ones. */
static void bursts(void)
{
	quorum_callbacks_t callbacks = { on_quorum };
	cmap_track_handle_t tracker;
	quorum_handle_t quorum;
	cmap_handle_t cmap;

	is_quiet = 1;
	cmap_initialize(&cmap);
	track(cmap, "burst.", &tracker);
	for (int i = 0; i < BURST; i++) {
		cmap_set_string(cmap, "burst.key", text(1000 + i, 'b'));
	}
	cmap_dispatch(cmap, CS_DISPATCH_ALL);
	printf("cmap: %u of %d\n", events, BURST);
	events = 0;
	quorum_initialize(&quorum, &callbacks, &(uint32_t){ 0 });
	for (int i = 0; i < BURST; i++) {
		quorum_trackstart(quorum, CS_TRACK_CURRENT);
	}
	quorum_dispatch(quorum, CS_DISPATCH_ALL);
	printf("quorum: %u of %d\n", events, BURST);
}

static void differences(void)
{
	cpg_handle_t cpg = open_cpg();
	cmap_track_handle_t tracker;
	cmap_handle_t cmap;
	cs_error_t result;
	void *zero_copy;

	cmap_initialize(&cmap);
	printf("type 262: %s\n", cs_error_name(cmap_set(cmap, "wide.type", "1234", 4, 262)));
	track(cmap, "deleted.", &tracker);
	cmap_set_uint32(cmap, "deleted.key", 1);
	cmap_delete(cmap, "deleted.key");
	cmap_track_delete(cmap, tracker);
	printf("deleted tracker: %s\n", cs_error_name(cmap_dispatch(cmap, CS_DISPATCH_ONE)));
	cpg_zcb_alloc(cpg, MIB + 1, &zero_copy);
	join(cpg, &(struct cpg_name){ 1, "z" });
	/* Corosync interrupts a message in fragments when the join completes meanwhile. */
	do {
		result = cpg_zcb_mcast_joined(cpg, CPG_TYPE_AGREED, zero_copy, MIB + 1);
	} while (result == CS_ERR_INTERRUPT || result == CS_ERR_TRY_AGAIN);
	SHOW("zero copy", MIB + 1, result);
	cpg_finalize(cpg);
	printf("free: %s\n", cs_error_name(cpg_zcb_free(cpg, zero_copy)));
}

int main(int count, char **arguments)
{
	static const struct {
		const char *name;
		void (*run)(void);
	} parts[] = {
#define PART(name) { #name, name }
		PART(cmap_keys), PART(cmap_values), PART(cmap_statistics), PART(cpg_names),
		PART(cpg_messages), PART(other_names), PART(bursts), PART(differences),
	};

	begin();
	for (size_t i = 0; count == 2 && i < sizeof(parts) / sizeof(parts[0]); i++) {
		if (strcmp(arguments[1], parts[i].name) == 0) {
			parts[i].run();
			return 0;
		}
	}
	return 64;
}
