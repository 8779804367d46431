/* Measures calls and connections of the other libraries. */
#include <stdio.h>
#include <string.h>
#include <corosync/cfg.h>
#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include "driver.h"

#define KEYS 500
#define HELD 10

static cs_error_t open_quorum(uint64_t *handle)
{
	quorum_callbacks_t none = { 0 };
	uint32_t type;

	return quorum_initialize(handle, &none, &type);
}

static cs_error_t open_cfg(uint64_t *handle)
{
	return corosync_cfg_initialize(handle, NULL);
}

static cs_error_t open_cpg(uint64_t *handle)
{
	return cpg_initialize(handle, NULL);
}

static const struct {
	const char *name;
	cs_error_t (*open)(uint64_t *handle);
	cs_error_t (*close)(uint64_t handle);
} services[] = {
	{ "quorum", open_quorum, quorum_finalize },
	{ "cmap", cmap_initialize, cmap_finalize },
	{ "cfg", open_cfg, corosync_cfg_finalize },
	{ "cpg", open_cpg, cpg_finalize },
};

/* Connects and disconnects repeatedly, then holds some connections and measures their shared memory. */
int measure_connections(const char *service, long rounds)
{
	uint64_t handles[HELD];
	size_t at = 0;
	double before;

	while (strcmp(services[at].name, service) != 0) {
		if (++at == sizeof(services) / sizeof(services[0])) {
			return 0;
		}
	}
	for (long i = 0; i < rounds; i++) {
		uint64_t start = now();

		must(service, services[at].open(&handles[0]));
		must(service, services[at].close(handles[0]));
		sample("connect", (double)(now() - start));
	}
	await_release();
	before = tmpfs();
	for (int i = 0; i < HELD; i++) {
		must(service, services[at].open(&handles[i]));
	}
	sample("held", (tmpfs() - before) / HELD);
	for (int i = 0; i < HELD; i++) {
		must(service, services[at].close(handles[i]));
	}
	return 1;
}

static cmap_handle_t cmap;
static quorum_handle_t quorum;

static void read_key(void)
{
	uint32_t value;

	must("cmap_get_uint32", cmap_get_uint32(cmap, "bench.key.0", &value));
}

static void read_all_keys(void)
{
	char name[CMAP_KEYNAME_MAXLEN + 1];
	cmap_iter_handle_t iteration;
	size_t length;
	cmap_value_types_t type;
	int count = 0;

	must("cmap_iter_init", cmap_iter_init(cmap, "bench.key.", &iteration));
	while (cmap_iter_next(cmap, iteration, name, &length, &type) == CS_OK) {
		count++;
	}
	must("cmap_iter_finalize", cmap_iter_finalize(cmap, iteration));
	must("all keys", count == KEYS ? CS_OK : CS_ERR_LIBRARY);
}

static void ask_quorum(void)
{
	int quorate;

	must("quorum_getquorate", quorum_getquorate(quorum, &quorate));
}

static const struct {
	const char *name;
	void (*call)(void);
} calls[] = {
	{ "cmap-get", read_key },
	{ "cmap-iterate", read_all_keys },
	{ "getquorate", ask_quorum },
	{ "cpg-round-trip", send_and_receive },
};

static void prepare(void)
{
	if (cmap != 0) {
		return;
	}
	must("quorum_initialize", open_quorum(&quorum));
	must("cmap_initialize", cmap_initialize(&cmap));
	for (uint32_t i = 0; i < KEYS; i++) {
		char name[CMAP_KEYNAME_MAXLEN + 1];

		snprintf(name, sizeof(name), "bench.key.%u", i);
		must("cmap_set_uint32", cmap_set_uint32(cmap, name, i));
	}
}

/* Prints the duration of each call. Returns 0 if there is no call of this name. */
int measure_call(const char *name, long rounds)
{
	for (size_t at = 0; at < sizeof(calls) / sizeof(calls[0]); at++) {
		if (strcmp(calls[at].name, name) == 0) {
			prepare();
			calls[at].call();
			for (long i = 0; i < rounds; i++) {
				uint64_t start = now();

				calls[at].call();
				sample(name, (double)(now() - start));
			}
			return 1;
		}
	}
	return 0;
}
