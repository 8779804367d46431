/* Measures connections of the other libraries. */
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
