/*
 * Calls every function of the five client libraries, for a daemon that records the requests. Results do not matter.
 * Usage: requests PART; "same" has the calls whose requests are the original's.
 */
#include <stdio.h>
#include <string.h>
#include <corosync/cfg.h>
#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>
#include "library.h"

/* Filled with 'x'. */
static char data[2500000];
static struct cpg_name a = { 1, "a" }, b = { 1, "b" };

static void call_votequorum(void)
{
	votequorum_callbacks_t none = { 0 };
	votequorum_handle_t handle;
	struct votequorum_info info;

	votequorum_initialize(&handle, &none);
	votequorum_context_set(handle, data);
	votequorum_context_get(handle, &(void *){ NULL });
	votequorum_fd_get(handle, &(int){ 0 });
	votequorum_dispatch(handle, CS_DISPATCH_ALL);
	votequorum_getinfo(handle, 3, &info);
	votequorum_setexpected(handle, 5);
	votequorum_setvotes(handle, 2, 7);
	votequorum_trackstart(handle, 0x123456789a, CS_TRACK_CHANGES);
	votequorum_trackstop(handle);
	votequorum_qdevice_register(handle, "device");
	votequorum_qdevice_update(handle, "device", "other");
	votequorum_qdevice_poll(handle, "other", 2, (votequorum_ring_id_t){ 3, 0x100000004 });
	votequorum_qdevice_master_wins(handle, "other", 2);
	votequorum_qdevice_unregister(handle, "other");
	votequorum_finalize(handle);
}

static void call_quorum(void)
{
	quorum_handle_t handle;
	uint32_t type;

	quorum_initialize(&handle, NULL, &type);
	quorum_context_set(handle, data);
	quorum_context_get(handle, &(const void *){ NULL });
	quorum_fd_get(handle, &(int){ 0 });
	quorum_dispatch(handle, CS_DISPATCH_ALL);
	quorum_getquorate(handle, &(int){ 0 });
	quorum_trackstart(handle, CS_TRACK_CHANGES_ONLY);
	quorum_trackstop(handle);
	quorum_finalize(handle);
	quorum_model_initialize(&handle, QUORUM_MODEL_V0, NULL, &type, NULL);
	quorum_finalize(handle);
	quorum_model_initialize(&handle, QUORUM_MODEL_V1, NULL, &type, NULL);
	quorum_finalize(handle);
}

static void on_change(cmap_handle_t handle, cmap_track_handle_t tracker, int32_t event,
		      const char *key, struct cmap_notify_value new, struct cmap_notify_value old,
		      void *user_data)
{
	(void)handle, (void)tracker, (void)event, (void)key, (void)new, (void)old, (void)user_data;
}

static void call_cmap(void)
{
	char key[CMAP_KEYNAME_MAXLEN + 1];
	cmap_handle_t handle;
	cmap_iter_handle_t iteration;
	cmap_track_handle_t tracker;

	cmap_initialize(&handle);
	cmap_context_set(handle, data);
	cmap_context_get(handle, &(const void *){ NULL });
	cmap_fd_get(handle, &(int){ 0 });
	cmap_dispatch(handle, CS_DISPATCH_ALL);
	cmap_set_int8(handle, "number", 1);
	cmap_get_int8(handle, "number", &(int8_t){ 0 });
	cmap_set_uint8(handle, "number", 2);
	cmap_get_uint8(handle, "number", &(uint8_t){ 0 });
	cmap_set_int16(handle, "number", 3);
	cmap_get_int16(handle, "number", &(int16_t){ 0 });
	cmap_set_uint16(handle, "number", 4);
	cmap_get_uint16(handle, "number", &(uint16_t){ 0 });
	cmap_set_int32(handle, "number", 5);
	cmap_get_int32(handle, "number", &(int32_t){ 0 });
	cmap_set_uint32(handle, "number", 6);
	cmap_get_uint32(handle, "number", &(uint32_t){ 0 });
	cmap_set_int64(handle, "number", 7);
	cmap_get_int64(handle, "number", &(int64_t){ 0 });
	cmap_set_uint64(handle, "number", 8);
	cmap_get_uint64(handle, "number", &(uint64_t){ 0 });
	cmap_set_float(handle, "number", 9);
	cmap_get_float(handle, "number", &(float){ 0 });
	cmap_set_double(handle, "number", 10);
	cmap_get_double(handle, "number", &(double){ 0 });
	cmap_set_string(handle, "text", "text");
	cmap_get_string(handle, "text", &(char *){ NULL });
	cmap_get_string(handle, "number", &(char *){ NULL });
	cmap_set(handle, "bytes", data, 0, CMAP_VALUETYPE_BINARY);
	cmap_set(handle, "bytes", data, 20000, CMAP_VALUETYPE_BINARY);
	cmap_get(handle, "number", NULL, NULL, NULL);
	cmap_get(handle, "number", key, &(size_t){ 3 }, NULL);
	cmap_get(handle, "number", key, &(size_t){ sizeof(key) }, NULL);
	cmap_inc(handle, "number");
	cmap_dec(handle, "number");
	cmap_delete(handle, "number");
	cmap_iter_init(handle, NULL, &iteration);
	cmap_iter_init(handle, "prefix.", &iteration);
	cmap_iter_next(handle, iteration, key, NULL, NULL);
	cmap_iter_finalize(handle, iteration);
	cmap_track_add(handle, NULL, CMAP_TRACK_ADD | CMAP_TRACK_PREFIX, on_change, NULL, &tracker);
	cmap_track_add(handle, "number", CMAP_TRACK_MODIFY, on_change, NULL, &tracker);
	cmap_track_delete(handle, tracker);
	cmap_finalize(handle);
	cmap_initialize_map(&handle, CMAP_MAP_STATS);
	cmap_get_uint8(handle, "stats.srp.orf_token_rx", &(uint8_t){ 0 });
	cmap_finalize(handle);
}

static void call_cfg(void)
{
	corosync_cfg_handle_t handle;
	corosync_cfg_node_address_t addresses[2];
	struct corosync_cfg_node_status_v1 status;
	char **names, **states;

	corosync_cfg_initialize(&handle, NULL);
	corosync_cfg_fd_get(handle, &(int32_t){ 0 });
	corosync_cfg_dispatch(handle, CS_DISPATCH_ALL);
	corosync_cfg_local_get(handle, &(unsigned){ 0 });
	corosync_cfg_ring_status_get(handle, &names, &states, &(unsigned){ 0 });
	corosync_cfg_get_node_addrs(handle, 2, 2, &(int){ 0 }, addresses);
	corosync_cfg_node_status_get(handle, 3, CFG_NODE_STATUS_V1, &status);
	corosync_cfg_kill_node(handle, 4, "reason");
	corosync_cfg_reload_config(handle);
	corosync_cfg_reopen_log_files(handle);
	corosync_cfg_trackstart(handle, 5);
	corosync_cfg_trackstop(handle);
	corosync_cfg_try_shutdown(handle, COROSYNC_CFG_SHUTDOWN_FLAG_IMMEDIATE);
	corosync_cfg_replyto_shutdown(handle, COROSYNC_CFG_SHUTDOWN_FLAG_YES);
	corosync_cfg_finalize(handle);
}

static void call_cpg(void)
{
	cpg_model_v1_data_t model = { .flags = CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF };
	struct iovec parts[] = { { "one", 3 }, { "two", 3 }, { data, sizeof(data) } };
	struct cpg_address members[CPG_MEMBERS_MAX];
	struct cpg_iteration_description_t description;
	cpg_iteration_handle_t iteration;
	cpg_handle_t handle;

	cpg_initialize(&handle, NULL);
	cpg_context_set(handle, data);
	cpg_context_get(handle, &(void *){ NULL });
	cpg_fd_get(handle, &(int){ 0 });
	cpg_dispatch(handle, CS_DISPATCH_ALL);
	cpg_flow_control_state_get(handle, &(cpg_flow_control_state_t){ 0 });
	cpg_max_atomic_msgsize_get(handle, &(uint32_t){ 0 });
	cpg_local_get(handle, &(unsigned){ 0 });
	/* This daemon allows a second group, as corosync does before 3.0.3. */
	cpg_join(handle, &a);
	cpg_leave(handle, &a);
	cpg_join(handle, &b);
	cpg_mcast_joined(handle, CPG_TYPE_FIFO, parts, 2);
	cpg_mcast_joined(handle, CPG_TYPE_AGREED, parts + 2, 1);
	cpg_membership_get(handle, &a, members, &(int){ 0 });
	cpg_iteration_initialize(handle, CPG_ITERATION_ALL, NULL, &iteration);
	cpg_iteration_initialize(handle, CPG_ITERATION_ONE_GROUP, &b, &iteration);
	cpg_iteration_next(iteration, &description);
	cpg_iteration_finalize(iteration);
	cpg_leave(handle, &b);
	cpg_finalize(handle);
	cpg_model_initialize(&handle, CPG_MODEL_V1, (cpg_model_data_t *)&model, NULL);
	cpg_join(handle, &a);
	cpg_finalize(handle);
}

static void differ_in_cmap(const char *part)
{
	cmap_handle_t handle;

	if (strcmp(part, "first-map") == 0) {
		cmap_initialize_map(&handle, CMAP_MAP_ICMAP);
	} else if (strcmp(part, "narrow-statistic") == 0) {
		cmap_initialize_map(&handle, CMAP_MAP_STATS);
		cmap_get(handle, "stats.srp.orf_token_rx", data, &(size_t){ 4 }, NULL);
	} else if (strcmp(part, "large-buffer") == 0) {
		cmap_initialize(&handle);
		cmap_get(handle, "number", data, &(size_t){ 100000 }, NULL);
	}
}

/* A real corosync would remove the file of the original library's buffer. */
static void remove_buffer_file(void)
{
	FILE *maps = fopen("/proc/self/maps", "r");
	char word[256];

	while (fscanf(maps, "%255s", word) == 1) {
		if (strstr(word, "/corosync_zerocopy-") != NULL) {
			remove(word);
		}
	}
	fclose(maps);
}

static void differ_in_cpg(const char *part)
{
	struct iovec halves[] = { { data, 600000 }, { data, 600000 } };
	cpg_handle_t handle;
	void *buffer;

	cpg_initialize(&handle, NULL);
	cpg_join(handle, &a);
	if (strcmp(part, "large-parts") == 0) {
		cpg_mcast_joined(handle, CPG_TYPE_AGREED, halves, 2);
	} else if (strcmp(part, "leave-other") == 0) {
		cpg_leave(handle, &b);
	} else if (strcmp(part, "zero-copy") == 0) {
		cpg_zcb_alloc(handle, 1, &buffer);
		remove_buffer_file();
		cpg_zcb_mcast_joined(handle, CPG_TYPE_AGREED, buffer, 0);
		cpg_zcb_free(handle, buffer);
	}
	cpg_finalize(handle);
}

int main(int count, char **arguments)
{
	name_library("cmap_initialize");
	memset(data, 'x', sizeof(data));
	if (count != 2) {
		return 64;
	}
	if (strcmp(arguments[1], "same") == 0) {
		call_votequorum();
		call_quorum();
		call_cmap();
		call_cfg();
		call_cpg();
	} else {
		differ_in_cmap(arguments[1]);
		differ_in_cpg(arguments[1]);
	}
	return 0;
}
