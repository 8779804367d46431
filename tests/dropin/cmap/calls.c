/* Calls every function of libcmap, successfully and with errors, on a running cluster. */
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <corosync/cmap.h>
#include "cs_error.h"
#include "library.h"

static cmap_handle_t handle;

static void result(const char *call, cs_error_t error)
{
	printf("%s = %s\n", call, cs_error_name(error));
}

#define RESULT(call) result(#call, call)

static void print_value(const char *what, cmap_value_types_t type, size_t len, const void *data)
{
	printf(" %s type %d, %zu bytes", what, (int)type, len);
	if (type == CMAP_VALUETYPE_STRING) {
		printf(" '%s'", (const char *)data);
	} else {
		for (size_t i = 0; i < len && i < 8; i++) {
			printf(" %02x", ((const unsigned char *)data)[i]);
		}
	}
}

/* The value as cmap_get() returns it. */
static void show(const char *key)
{
	char value[300];
	size_t len = sizeof(value);
	cmap_value_types_t type = 0;
	cs_error_t error = cmap_get(handle, key, value, &len, &type);

	printf("%s: %s", key, cs_error_name(error));
	if (error == CS_OK) {
		print_value("", type, len, value);
	}
	printf("\n");
}

#define NUMBER(name, c_type, smallest)                                                                                 \
	do {                                                                                                           \
		c_type value = 1;                                                                                      \
		RESULT(cmap_set_##name(handle, "test." #name, smallest));                                              \
		show("test." #name);                                                                                   \
		RESULT(cmap_get_##name(handle, "test." #name, &value));                                                \
		printf("as it was %d\n", value == (c_type)(smallest));                                                  \
		RESULT(cmap_get_##name(handle, "test.text", &value));                                                  \
		RESULT(cmap_get_##name(handle, "no.such.key", &value));                                                \
		RESULT(cmap_inc(handle, "test." #name));                                                               \
		show("test." #name);                                                                                   \
		RESULT(cmap_dec(handle, "test." #name));                                                               \
		RESULT(cmap_dec(handle, "test." #name));                                                               \
		show("test." #name);                                                                                   \
	} while (0)

static void numbers(void)
{
	int8_t other;

	RESULT(cmap_set_string(handle, "test.text", "some text"));
	NUMBER(int8, int8_t, INT8_MIN);
	NUMBER(uint8, uint8_t, 0);
	NUMBER(int16, int16_t, INT16_MIN);
	NUMBER(uint16, uint16_t, 0);
	NUMBER(int32, int32_t, INT32_MIN);
	NUMBER(uint32, uint32_t, 0);
	NUMBER(int64, int64_t, INT64_MIN);
	NUMBER(uint64, uint64_t, 0);
	NUMBER(float, float, 1.5F);
	NUMBER(double, double, -2.25);
	RESULT(cmap_get_int8(handle, "test.uint8", &other));
}

static void strings(void)
{
	char *text = NULL;

	RESULT(cmap_get_string(handle, "test.text", &text));
	printf("'%s'\n", text);
	free(text);
	text = NULL;
	RESULT(cmap_get_string(handle, "test.uint8", &text));
	RESULT(cmap_get_string(handle, "no.such.key", &text));
	printf("untouched %d\n", text == NULL);
	RESULT(cmap_set_string(handle, "test.text", ""));
	show("test.text");
	RESULT(cmap_get_string(handle, "test.text", &text));
	printf("'%s'\n", text);
	free(text);
	RESULT(cmap_set_string(handle, "test.text", NULL));
	RESULT(cmap_set_string(handle, NULL, "text"));
}

static void keys(void)
{
	static const char *const names[] = {"", "a", "ab", "abc", "a b", "a.b/c:d-e_f", "\xc3\xa4\xc3\xb6", "a\tb."};
	char name[300];

	for (unsigned i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		printf("key %u: set %s", i, cs_error_name(cmap_set_uint8(handle, names[i], 1)));
		printf(", delete %s\n", cs_error_name(cmap_delete(handle, names[i])));
	}
	for (size_t len = 254; len <= 257; len++) {
		uint8_t value = 0;

		memset(name, 'k', len);
		name[len] = '\0';
		printf("%zu characters: set %s", len, cs_error_name(cmap_set_uint8(handle, name, 1)));
		printf(", get %s", cs_error_name(cmap_get_uint8(handle, name, &value)));
		printf(", inc %s", cs_error_name(cmap_inc(handle, name)));
		printf(", delete %s\n", cs_error_name(cmap_delete(handle, name)));
	}
	RESULT(cmap_set_uint32(handle, "totem.version", 3));
	RESULT(cmap_delete(handle, "totem.version"));
	RESULT(cmap_inc(handle, "no.such.key"));
	RESULT(cmap_inc(handle, "test.text"));
}

static void values(void)
{
	static char value[20000];
	static const size_t lengths[] = {0, 1, 3, 4, 16383, 16384, 16385, 20000};
	cmap_value_types_t type = 0;
	size_t len;

	memset(value, 'v', sizeof(value));
	for (unsigned i = 0; i < sizeof(lengths) / sizeof(lengths[0]); i++) {
		for (int kind = 0; kind <= 13; kind++) {
			cs_error_t error =
				cmap_set(handle, "test.value", value, lengths[i], (cmap_value_types_t)kind);

			len = 0;
			type = 0;
			printf("%zu bytes as %d: %s", lengths[i], kind, cs_error_name(error));
			printf(", %s", cs_error_name(cmap_get(handle, "test.value", NULL, &len, &type)));
			printf(" %zu %d\n", len, (int)type);
			cmap_delete(handle, "test.value");
		}
	}
	RESULT(cmap_set(handle, "test.value", NULL, 3, CMAP_VALUETYPE_BINARY));
	RESULT(cmap_set(handle, "test.value", value, 100, CMAP_VALUETYPE_BINARY));
	for (len = 99; len <= 101; len++) {
		size_t size = len;

		memset(value, 0, 200);
		printf("room for %zu: %s", len, cs_error_name(cmap_get(handle, "test.value", value, &size, NULL)));
		printf(" %zu, %zu bytes\n", size, strnlen(value, 200));
	}
	RESULT(cmap_get(handle, "test.value", NULL, NULL, NULL));
	RESULT(cmap_get(handle, "test.value", NULL, NULL, &type));
	RESULT(cmap_get(handle, "test.value", value, NULL, NULL));
	RESULT(cmap_get(handle, "no.such.key", NULL, NULL, NULL));
	RESULT(cmap_delete(handle, "test.value"));
	RESULT(cmap_delete(handle, "test.value"));
}

static void print_list(const char *prefix, int delete)
{
	char key[CMAP_KEYNAME_MAXLEN + 1];
	cmap_iter_handle_t list;
	cmap_value_types_t type;
	cs_error_t error;
	size_t len;

	result("iter_init", cmap_iter_init(handle, prefix, &list));
	while ((error = cmap_iter_next(handle, list, key, &len, &type)) == CS_OK) {
		printf("%s %zu %d\n", key, len, (int)type);
		if (delete) {
			result("delete", cmap_delete(handle, key));
		}
	}
	result("iter_next", error);
	result("iter_next", cmap_iter_next(handle, list, key, NULL, NULL));
	result("iter_finalize", cmap_iter_finalize(handle, list));
	result("iter_next", cmap_iter_next(handle, list, key, NULL, NULL));
	result("iter_finalize", cmap_iter_finalize(handle, list));
}

static void lists(void)
{
	char key[CMAP_KEYNAME_MAXLEN + 1];
	cmap_iter_handle_t list;

	print_list("nodelist.", 0);
	print_list("no.such.key", 0);
	print_list("test.u", 1);
	RESULT(cmap_iter_init(handle, NULL, &list));
	RESULT(cmap_iter_next(handle, list, key, NULL, NULL));
	RESULT(cmap_iter_next(handle, list, NULL, NULL, NULL));
	RESULT(cmap_iter_finalize(handle, list));
	RESULT(cmap_iter_next(handle, 0x1234, key, NULL, NULL));
}

/* What a callback deletes. */
static cmap_track_handle_t doomed;

static void on_change(cmap_handle_t from, cmap_track_handle_t track, int32_t event, const char *key,
		      struct cmap_notify_value new, struct cmap_notify_value old, void *user_data)
{
	printf("  %s: %s event %d", (const char *)user_data, key, event);
	print_value("new", new.type, new.len, new.data);
	print_value("old", old.type, old.len, old.data);
	printf(" data %d %d, handle %d\n", new.data != NULL, old.data != NULL, from == handle);
	if (track == doomed) {
		result("  track_delete", cmap_track_delete(handle, track));
	}
}

static void dispatch(int flags)
{
	printf("dispatch(%d) = %s\n", flags, cs_error_name(cmap_dispatch(handle, (cs_dispatch_flags_t)flags)));
}

static void change(const char *key)
{
	printf("change %s\n", key);
	cmap_set_uint32(handle, key, 1);
	cmap_set_uint32(handle, key, 1);
	cmap_set_uint32(handle, key, 2);
	cmap_inc(handle, key);
	cmap_set_string(handle, key, "text");
	cmap_delete(handle, key);
	dispatch(CS_DISPATCH_ALL);
}

static void trackers(void)
{
	static const struct {
		const char *key;
		int32_t kinds;
	} tried[] = {
		{"test.key", 0},
		{"test.key", CMAP_TRACK_ADD},
		{"test.key", CMAP_TRACK_MODIFY | CMAP_TRACK_DELETE},
		{"test.key", 7},
		{"test.", 7},
		{"test.", 15},
		{"w.", 15},
		{NULL, 7},
		{NULL, 15},
		{"test.key", 16},
		{"test.key", -1},
	};
	cmap_track_handle_t track, second;

	for (unsigned i = 0; i < sizeof(tried) / sizeof(tried[0]); i++) {
		cs_error_t error = cmap_track_add(handle, tried[i].key, tried[i].kinds, on_change, "one", &track);

		printf("track %s %d = %s\n", tried[i].key ? tried[i].key : "NULL", tried[i].kinds, cs_error_name(error));
		if (error == CS_OK) {
			change("test.key");
			change("test.key.longer");
			RESULT(cmap_track_delete(handle, track));
			RESULT(cmap_track_delete(handle, track));
		}
	}
	RESULT(cmap_track_add(handle, "test.key", 7, NULL, NULL, &track));
	RESULT(cmap_track_delete(handle, 0x1234));

	RESULT(cmap_track_add(handle, "test.key", 7, on_change, "first", &track));
	RESULT(cmap_track_add(handle, "test.", 15, on_change, "second", &second));
	doomed = track;
	change("test.key");
	cmap_set_uint32(handle, "test.key", 1);
	RESULT(cmap_track_delete(handle, second));
	dispatch(CS_DISPATCH_ALL);
	cmap_delete(handle, "test.key");
	dispatch(CS_DISPATCH_ONE_NONBLOCKING);
}

static void on_large_change(cmap_handle_t from, cmap_track_handle_t track, int32_t event, const char *key,
			    struct cmap_notify_value new, struct cmap_notify_value old, void *user_data)
{
	(void)from, (void)track, (void)user_data;
	printf("  %s event %d: %zu %zu bytes, %zu %zu characters\n", key, event, new.len, old.len,
	       new.len ? strlen(new.data) : 0, old.len ? strlen(old.data) : 0);
}

/* The longest event has two of the longest values. */
static void large_events(void)
{
	static char text[16384];
	cmap_track_handle_t track;

	RESULT(cmap_track_add(handle, "test.large", 7, on_large_change, NULL, &track));
	for (int letter = 'a'; letter < 'f'; letter++) {
		memset(text, letter, sizeof(text) - 1);
		cmap_set_string(handle, "test.large", text);
	}
	cmap_delete(handle, "test.large");
	dispatch(CS_DISPATCH_ONE);
	dispatch(CS_DISPATCH_ONE);
	dispatch(CS_DISPATCH_ONE);
	dispatch(CS_DISPATCH_ONE);
	dispatch(CS_DISPATCH_ONE);
	dispatch(CS_DISPATCH_ONE);
	RESULT(cmap_track_delete(handle, track));
}

static short readable(void)
{
	struct pollfd entry = {.events = POLLIN};

	return cmap_fd_get(handle, &entry.fd) != CS_OK || poll(&entry, 1, 0) < 0 ? -1 : entry.revents;
}

static void dispatches(void)
{
	cmap_track_handle_t track;

	doomed = 0;
	dispatch(CS_DISPATCH_ONE_NONBLOCKING);
	RESULT(cmap_track_add(handle, "test.key", 7, on_change, "one", &track));
	for (int flag = CS_DISPATCH_ONE; flag <= CS_DISPATCH_ONE_NONBLOCKING; flag += flag == 2 ? 2 : 1) {
		printf("readable %d\n", readable());
		cmap_set_uint32(handle, "test.key", 7);
		cmap_delete(handle, "test.key");
		printf("readable %d\n", readable());
		dispatch(flag);
		dispatch(CS_DISPATCH_ALL);
	}
	RESULT(cmap_track_delete(handle, track));
}

static void maps(void)
{
	cmap_handle_t stats;
	cmap_iter_handle_t list;
	uint64_t number = 0;

	RESULT(cmap_initialize_map(&stats, CMAP_MAP_ICMAP));
	RESULT(cmap_get_uint64(stats, "no.such.key", &number));
	RESULT(cmap_finalize(stats));
	RESULT(cmap_initialize_map(&stats, CMAP_MAP_STATS));
	RESULT(cmap_set_uint64(stats, "stats.ipcs.global.active", 1));
	RESULT(cmap_iter_init(stats, "no.such.key", &list));
	RESULT(cmap_finalize(stats));
	RESULT(cmap_initialize_map(&stats, (cmap_map_t)2));
	RESULT(cmap_initialize_map(&stats, (cmap_map_t)-1));
}

static void contexts(void)
{
	const void *context = &handle;

	RESULT(cmap_context_get(handle, &context));
	printf("NULL %d\n", context == NULL);
	RESULT(cmap_context_set(handle, &context));
	RESULT(cmap_context_get(handle, &context));
	printf("as it was %d\n", context == &context);
}

static void bad_handle(cmap_handle_t bad)
{
	char key[CMAP_KEYNAME_MAXLEN + 1];
	const void *context;
	uint64_t number = 0;
	int fd;

	RESULT(cmap_fd_get(bad, &fd));
	RESULT(cmap_dispatch(bad, CS_DISPATCH_ALL));
	RESULT(cmap_context_get(bad, &context));
	RESULT(cmap_context_set(bad, NULL));
	RESULT(cmap_set_uint64(bad, "test.key", 1));
	RESULT(cmap_get_uint64(bad, "test.key", &number));
	RESULT(cmap_delete(bad, "test.key"));
	RESULT(cmap_inc(bad, "test.key"));
	RESULT(cmap_iter_init(bad, NULL, &number));
	RESULT(cmap_iter_next(bad, 0, key, NULL, NULL));
	RESULT(cmap_iter_finalize(bad, 0));
	RESULT(cmap_track_add(bad, "test.key", 7, on_change, NULL, &number));
	RESULT(cmap_track_delete(bad, 0));
	RESULT(cmap_finalize(bad));
}

int main(void)
{
	name_library("cmap_initialize");
	RESULT(cmap_initialize(&handle));
	numbers();
	strings();
	keys();
	values();
	lists();
	trackers();
	large_events();
	dispatches();
	maps();
	contexts();
	RESULT(cmap_delete(handle, "test.text"));
	print_list("test.", 1);
	RESULT(cmap_finalize(handle));
	bad_handle(handle);
	bad_handle(0);
	return 0;
}
