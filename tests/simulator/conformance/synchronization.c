/*
 * What corosync answers while its node synchronizes. Registers as a quorum device, and lets the
 * synchronization after the next change of the ring wait for its vote.
 *
 * Prints "ready" when the ring may change, and for each call whether it returned before the vote. The
 * vote is given when the daemon has served all requests that it serves during synchronization: it has
 * replied to further ones in many rounds, while all threads that had not returned were blocked.
 */
#include <poll.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <corosync/cfg.h>
#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>
#include "asleep.h"
#include "cs_error.h"

#define DEVICE "Qdevice"
/* A new connection with its first call takes the daemon a few rounds of its event loop. */
#define ROUNDS 10

static votequorum_handle_t votes;
static quorum_handle_t quorum;
static cmap_handle_t cmap;
static corosync_cfg_handle_t cfg;
static cpg_handle_t cpg;

static votequorum_ring_id_t ring;
static volatile int rings, has_voted;

static void nodes_changed(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t now,
			  uint32_t entries, uint32_t list[])
{
	(void)handle;
	(void)context;
	(void)entries;
	(void)list;
	ring = now;
	rings++;
}

static void check(const char *what, cs_error_t result)
{
	if (result != CS_OK) {
		printf("%s = %s\n", what, cs_error_name(result));
		exit(1);
	}
}

static void vote(void)
{
	cs_error_t result;

	while ((result = votequorum_qdevice_poll(votes, DEVICE, 1, ring)) != CS_OK) {
		if (result != CS_ERR_MESSAGE_ERROR && result != CS_ERR_TRY_AGAIN) {
			check("poll", result);
		}
		usleep(10000);
		votequorum_dispatch(votes, CS_DISPATCH_ALL);
	}
}

static cs_error_t getinfo(void)
{
	votequorum_handle_t handle;
	struct votequorum_info info;

	check("votequorum_initialize", votequorum_initialize(&handle, NULL));
	return votequorum_getinfo(handle, 1, &info);
}

static cs_error_t getquorate(void)
{
	int quorate;

	return quorum_getquorate(quorum, &quorate);
}

static cs_error_t get_key(void)
{
	char *value = NULL;
	cs_error_t result = cmap_get_string(cmap, "totem.cluster_name", &value);

	free(value);
	return result;
}

static cs_error_t cfg_local(void)
{
	unsigned node;

	return corosync_cfg_local_get(cfg, &node);
}

static cs_error_t cpg_local(void)
{
	unsigned node;

	return cpg_local_get(cpg, &node);
}

/* Corosync's libcpg confuses handles that two threads create at once. */
static cpg_handle_t new_cpg(void)
{
	static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
	cpg_handle_t handle;

	pthread_mutex_lock(&mutex);
	check("cpg_initialize", cpg_initialize(&handle, NULL));
	pthread_mutex_unlock(&mutex);
	return handle;
}

static cs_error_t new_iteration(void)
{
	cpg_iteration_handle_t groups;

	return cpg_iteration_initialize(new_cpg(), CPG_ITERATION_NAME_ONLY, NULL, &groups);
}

static cs_error_t new_join(void)
{
	struct cpg_name name = { 1, "g" };

	return cpg_join(new_cpg(), &name);
}

static cs_error_t new_trackstart(void)
{
	corosync_cfg_handle_t handle;

	check("cfg_initialize", corosync_cfg_initialize(&handle, NULL));
	return corosync_cfg_trackstart(handle, 0);
}


static struct call {
	const char *name;
	cs_error_t (*run)(void);
	cs_error_t result;
	int waited;
	pthread_t thread;
	volatile int thread_id, has_returned;
} calls[] = {
	{ .name = "votequorum_getinfo", .run = getinfo },
	{ .name = "quorum_getquorate", .run = getquorate },
	{ .name = "cmap_get", .run = get_key },
	{ .name = "corosync_cfg_local_get", .run = cfg_local },
	{ .name = "cpg_local_get", .run = cpg_local },
	{ .name = "cpg_iteration_initialize, new connection", .run = new_iteration },
	{ .name = "cpg_join, new connection", .run = new_join },
	{ .name = "corosync_cfg_trackstart, new connection", .run = new_trackstart },
};
#define CALLS (sizeof(calls) / sizeof(calls[0]))

static void *run(void *argument)
{
	struct call *call = argument;

	call->thread_id = gettid();
	call->result = call->run();
	call->waited = has_voted;
	call->has_returned = 1;
	return NULL;
}

/* Until all calls have returned that do so during synchronization. */
static void wait_served(void)
{
	for (int round = 0; round < ROUNDS; round++) {
		cmap_handle_t handle;

		check("cmap_initialize", cmap_initialize(&handle));
		check("cmap_finalize", cmap_finalize(handle));
		for (size_t i = 0; i < CALLS; i++) {
			wait_asleep_or(&calls[i].thread_id, &calls[i].has_returned);
		}
	}
}

int main(void)
{
	votequorum_callbacks_t callbacks = { .votequorum_nodelist_notify_fn = nodes_changed };
	uint32_t type;

	setvbuf(stdout, NULL, _IOLBF, 0);
	check("votequorum_initialize", votequorum_initialize(&votes, &callbacks));
	check("quorum_initialize", quorum_initialize(&quorum, NULL, &type));
	check("cmap_initialize", cmap_initialize(&cmap));
	check("cfg_initialize", corosync_cfg_initialize(&cfg, NULL));
	check("cpg_initialize", cpg_initialize(&cpg, NULL));
	check("register", votequorum_qdevice_register(votes, DEVICE));
	check("trackstart", votequorum_trackstart(votes, 0, CS_TRACK_CHANGES));
	check("dispatch", votequorum_dispatch(votes, CS_DISPATCH_ONE));
	vote();
	rings = 0;
	printf("ready\n");
	while (rings == 0) {
		check("dispatch", votequorum_dispatch(votes, CS_DISPATCH_ONE));
	}
	for (size_t i = 0; i < CALLS; i++) {
		pthread_create(&calls[i].thread, NULL, run, &calls[i]);
	}
	wait_served();
	has_voted = 1;
	vote();
	for (size_t i = 0; i < CALLS; i++) {
		pthread_join(calls[i].thread, NULL);
		printf("%s = %s %s the vote\n", calls[i].name, cs_error_name(calls[i].result),
		       calls[i].waited ? "after" : "before");
	}
	return 0;
}
