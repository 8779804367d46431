/* Random calls of libcmap. */
#include "sequences.h"
#include <corosync/cmap.h>

enum { ALL_CHANGES = CMAP_TRACK_ADD | CMAP_TRACK_DELETE | CMAP_TRACK_MODIFY };

/* The result is valid until the next call. */
static const char *own_key(const char *suffix)
{
	static char key[32];

	snprintf(key, sizeof(key), "%c%s", name_prefix, suffix);
	return key;
}

/* A few keys are invalid or read-only. */
static const char *random_key(void)
{
	static const char *const suffixes[] = {
		"t.a", "t.a", "t.a", "t.b", "t.b.c", "t.b.d", "u.x", "", "t.bad name",
	};

	if (one_in(10)) {
		return "runtime.config.totem.token";
	}
	return own_key(suffixes[below(sizeof(suffixes) / sizeof(*suffixes))]);
}

static void on_key(uint64_t handle, uint64_t tracker, int32_t change, const char *key,
		   struct cmap_notify_value new, struct cmap_notify_value old, void *index)
{
	struct client *client = client_of(&libcmap, handle);

	record(client, "on_key %s, change %d, tracker %ld %d, types %d %d, old value %x", key + 1,
	       change, (long)index, client->cmap_trackers[(long)index] == tracker, new.type,
	       old.type, checksum(old.data, old.len));
	in_callback(client, new.data, new.len);
}

static void add_or_delete_tracker(struct client *client)
{
	long index = below(TRACKERS);
	uint64_t tracker = client->cmap_trackers[index];
	int prefix = one_in(3) ? 0 : CMAP_TRACK_PREFIX;
	int changes = one_in(2) ? ALL_CHANGES : below(ALL_CHANGES);
	const char *key = prefix ? own_key("t.") : random_key();

	if (tracker != 0) {
		if (CALL(client, cmap_track_delete, tracker)) {
			client->cmap_trackers[index] = 0;
		}
	} else if (CALL(client, cmap_track_add, key, changes | prefix, on_key, (void *)index,
			&tracker)) {
		client->cmap_trackers[index] = tracker;
	}
}

static bool initialize(struct client *client)
{
	client->reads_statistics = one_in(8);
	if (client->reads_statistics) {
		return INITIALIZE(client, cmap_initialize_map, CMAP_MAP_STATS);
	}
	if (!INITIALIZE(client, cmap_initialize)) {
		return false;
	}
	add_or_delete_tracker(client);
	return true;
}

static void iterate(struct client *client, const char *prefix)
{
	char key[CMAP_KEYNAME_MAXLEN + 1];
	cmap_iter_handle_t iteration;
	cmap_value_types_t type;
	size_t len;

	if (!CALL(client, cmap_iter_init, prefix, &iteration)) {
		return;
	}
	while (CALL(client, cmap_iter_next, iteration, key, &len, &type)) {
		record(client, "key %s, %zu bytes, type %d", key + 1, len, type);
	}
	CALL(client, cmap_iter_finalize, iteration);
}

static void use_bytes(struct client *client)
{
	static char buffer[20000];
	char *value = one_in(3) ? NULL : buffer;
	size_t len = ONE_OF(1, 2, 4, 8, 9, 100, 16384, 16385, sizeof(buffer));
	cmap_value_types_t type = one_in(3) ? below(CMAP_VALUETYPE_FLOAT) : CMAP_VALUETYPE_BINARY;

	if (one_in(3)) {
		CALL(client, cmap_set, random_key(), random_bytes(), len, type);
	} else if (CALL(client, cmap_get, random_key(), value, &len, &type)) {
		record(client, "%zu bytes, type %d, %x", len, type, value ? checksum(value, len) : 0);
	}
}

static void use_string(struct client *client)
{
	char *text;

	if (one_in(2)) {
		CALL(client, cmap_set_string, random_key(), &"some text"[below(10)]);
	} else if (CALL(client, cmap_get_string, random_key(), &text)) {
		record(client, "text %s", text);
		free(text);
	}
}

#define USE_NUMBER(suffix, type) \
	do { \
		type number = (int)below(70000) - 200; \
		if (!one_in(3)) { \
			CALL(client, cmap_set_##suffix, random_key(), number); \
		} else if (CALL(client, cmap_get_##suffix, random_key(), &number)) { \
			record(client, "number %g", (double)number); \
		} \
	} while (0)

static void call_once(struct client *client)
{
	switch (below(20)) {
	case 0: USE_NUMBER(int8, int8_t); break;
	case 1: USE_NUMBER(uint8, uint8_t); break;
	case 2: USE_NUMBER(int16, int16_t); break;
	case 3: USE_NUMBER(uint16, uint16_t); break;
	case 4: USE_NUMBER(int32, int32_t); break;
	case 5: USE_NUMBER(uint32, uint32_t); break;
	case 6: USE_NUMBER(int64, int64_t); break;
	case 7: USE_NUMBER(uint64, uint64_t); break;
	case 8: USE_NUMBER(float, float); break;
	case 9: USE_NUMBER(double, double); break;
	case 10: USE_CONTEXT(client, cmap); break;
	case 11: CALL(client, cmap_delete, random_key()); break;
	case 12: CALL(client, cmap_inc, random_key()); break;
	case 13: CALL(client, cmap_dec, random_key()); break;
	case 14: iterate(client, one_in(3) ? "nodelist." : own_key("t.")); break;
	case 15: add_or_delete_tracker(client); break;
	case 16: use_string(client); break;
	default: use_bytes(client);
	}
}

static void call(struct client *client)
{
	int calls = 1 + below(8);

	if (client->reads_statistics) {
		iterate(client, "stats.pg.");
	} else if (make_room(&libcmap, calls * TRACKERS, calls * 50000)) {
		for (; calls > 0; calls--) {
			call_once(client);
		}
	}
}

struct library libcmap = {
	.name = "cmap",
	.initialize = initialize,
	.call = call,
	.dispatch = cmap_dispatch,
	.fd_get = cmap_fd_get,
	.finalize = cmap_finalize,
};
