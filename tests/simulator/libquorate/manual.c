/*
 * Runs every example of the manual pages of corosync's client libraries and libquorate in simulated clusters and checks its results. The argument is a scenario with a quorum device, whose registration
 * waits for the ring and therefore requires time to advance.
 */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <corosync/cfg.h>
#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>
#include <quorate.h>

#include "examples.h"

#define CHECK(what)                                                                                \
	do {                                                                                       \
		if (!(what)) {                                                                     \
			fprintf(stderr, "line %d: %s: %s\n", __LINE__, #what,                      \
				quorate_error_text());                                             \
			exit(1);                                                                   \
		}                                                                                  \
	} while (0)

#define SETTLE(cluster) CHECK(quorate_wait_idle(cluster, 60000) == QUORATE_OK)

static struct votequorum_info info_of(votequorum_handle_t handle)
{
	struct votequorum_info info;

	CHECK(votequorum_getinfo(handle, 0, &info) == CS_OK);
	return info;
}

static quorate_t *three(void)
{
	quorate_t *cluster = quorate_start(3);

	CHECK(cluster != NULL);
	return cluster;
}

static void votes(void)
{
	quorate_t *cluster = three();
	votequorum_handle_t handle;
	struct pollfd entry;

	CHECK(quorate_use_node(cluster, 1) == QUORATE_OK);
	CHECK(connect_with_retry(&handle) && is_quorate(handle));
	CHECK(total_votes() == 3);
	CHECK(store_context(handle, &entry) == CS_OK && context_of(handle) == &entry);
	CHECK(fill_pollfd(handle, &entry) && entry.fd >= 0);
	CHECK(unsubscribe(handle) == CS_ERR_NOT_EXIST);
	CHECK(report_error("no error", CS_OK) == 0 && report_error("not tracked", CS_ERR_NOT_EXIST) == 1);
	CHECK(quorate_set_expected(cluster, 1, 5) == QUORATE_OK);
	CHECK(expect_three_votes(handle) == CS_OK);
	SETTLE(cluster);
	CHECK(info_of(handle).highest_expected == 3);
	CHECK(set_two_votes(handle, 2) == CS_OK);
	SETTLE(cluster);
	CHECK(info_of(handle).total_votes == 4);
	disconnect(handle);
	CHECK(!is_quorate(handle));

	CHECK(connect_with_model(&handle) == CS_OK);
	CHECK(show_current_state(handle) == CS_OK && unsubscribe(handle) == CS_ERR_NOT_EXIST);
	CHECK(votequorum_trackstart(handle, 0, CS_TRACK_CHANGES) == CS_OK);
	CHECK(unsubscribe(handle) == CS_OK);
	disconnect(handle);
	CHECK(quorate_stop(cluster) == QUORATE_OK);
}

/* A new quorum device receives the ring in votequorum_dispatch(), and then votes. */
static votequorum_handle_t device(quorate_t *cluster)
{
	votequorum_callbacks_t callbacks = {.votequorum_nodelist_notify_fn = on_nodelist};
	votequorum_handle_t handle;

	CHECK(votequorum_initialize(&handle, &callbacks) == CS_OK && register_device(handle) == CS_OK);
	SETTLE(cluster);
	CHECK(votequorum_dispatch(handle, CS_DISPATCH_ALL) == CS_OK);
	CHECK(info_of(handle).flags & VOTEQUORUM_INFO_QDEVICE_CAST_VOTE);
	return handle;
}

static void devices(quorate_t *cluster)
{
	votequorum_handle_t handle = device(cluster);
	struct pollfd entry;

	CHECK(enable_master_wins(handle) == CS_OK);
	CHECK(publish_score(handle, "score 7") == CS_OK);
	SETTLE(cluster);
	CHECK(info_of(handle).flags & VOTEQUORUM_INFO_QDEVICE_MASTER_WINS);
	print_score(handle, 1);
	CHECK(unregister_device(handle) == CS_OK);
	SETTLE(cluster);
	CHECK(!(info_of(handle).flags & VOTEQUORUM_INFO_QDEVICE_REGISTERED));
	disconnect(handle);

	handle = device(cluster);
	CHECK(rename_device(handle) == CS_OK);
	SETTLE(cluster);
	CHECK(unregister_device(handle) == CS_ERR_INVALID_PARAM);
	CHECK(strcmp(info_of(handle).qdevice_name, "standby") == 0);
	CHECK(fill_pollfd(handle, &entry));
	CHECK(quorate_kill(cluster, 1) == QUORATE_OK);
	CHECK(run_event_loop(handle, entry.fd) == CS_ERR_LIBRARY);
	disconnect(handle);
}

static void clusters(void)
{
	votequorum_handle_t handle;
	quorate_t *cluster = three();
	uint64_t noticed = milliseconds_until_noticed(cluster, 3);

	CHECK(noticed > 100 && noticed < 60000);
	CHECK(quorate_up(cluster, 3) == QUORATE_OK);
	SETTLE(cluster);
	CHECK(loses_quorum_alone(cluster));
	CHECK(live_on(cluster, 2, &handle) && info_of(handle).node_id == 2);
	disconnect(handle);
	CHECK(is_busy_for_ten_seconds(cluster, 3));
	CHECK(survives_a_death(cluster, 3, 1));
	CHECK(quorate_flow_control(cluster, 3, 1) == QUORATE_ERR_STATE);
	CHECK(quorate_flow_control(cluster, 9, 1) == QUORATE_ERR_INVALID);
	CHECK(votes_missing(cluster, 1) == 0);
	CHECK(!survives_a_death(cluster, 2, 1));
	CHECK(votes_missing(cluster, 1) == 1);
	CHECK(quorate_stop(cluster) == QUORATE_OK);

	cluster = three();
	CHECK(both_die_at_once(cluster));
	CHECK(quorate_stop(cluster) == QUORATE_OK);
	cluster = three();
	CHECK(one_node_outvotes_the_others(cluster));
	/* The device has no votes in this configuration. */
	CHECK(!device_gives_a_vote(cluster));
	CHECK(quorate_stop(cluster) == QUORATE_OK);
	CHECK(three_are_quorate() && splits_as_it_should());
}

/* The cluster's program counts its starts in a file. */
static void programs(void)
{
	char directory[] = "/tmp/quorate-programs-XXXXXX", scenario[64], starts[64];
	const char *arguments[] = {"--scenario", scenario, NULL};
	quorate_t *cluster;
	FILE *file;

	CHECK(mkdtemp(directory) != NULL);
	snprintf(scenario, sizeof scenario, "%s/s.toml", directory);
	snprintf(starts, sizeof starts, "%s/starts", directory);
	CHECK((file = fopen(scenario, "w")) != NULL);
	fprintf(file, "cluster.nodes = 2\n[[program]]\nnodes = 2\nname = 'p'\n"
		      "command = 'printf x >> %s; exec sleep 1000000'\n", starts);
	fclose(file);
	cluster = quorate_start_with(arguments);
	unlink(scenario);
	CHECK(cluster != NULL);
	SETTLE(cluster);
	CHECK(comes_back(cluster, 2, "p") && comes_back(cluster, 2, NULL));
	CHECK(quorate_signal(cluster, 2, "other", SIGKILL) == QUORATE_ERR_INVALID);
	CHECK(quorate_signal(cluster, 2, "p", SIGHUP) == QUORATE_ERR_INVALID);
	CHECK(quorate_start_program(cluster, 1, NULL) == QUORATE_ERR_INVALID);
	CHECK(quorate_power_on(cluster, 1) == QUORATE_ERR_STATE);
	CHECK(quorate_stop(cluster) == QUORATE_OK);
	CHECK((file = fopen(starts, "r")) != NULL && fseek(file, 0, SEEK_END) == 0);
	CHECK(ftell(file) == 5);
	fclose(file);
	unlink(starts);
	rmdir(directory);
}

static void quorum(void)
{
	quorate_t *cluster = three();
	quorum_handle_t handle;

	CHECK(quorate_use_node(cluster, 1) == QUORATE_OK);
	CHECK(connect_to_quorum(&handle, cluster) == CS_OK);
	CHECK(node_has_quorum());
	CHECK(may_run_services(handle) && print_current_membership(handle) == CS_OK);
	CHECK(replace_context(handle, &handle) == cluster && replace_context(handle, NULL) == &handle);
	CHECK(quorate_kill(cluster, 1) == QUORATE_OK);
	CHECK(follow_quorum(handle) == CS_ERR_LIBRARY);
	disconnect_from_quorum(handle);
	CHECK(quorate_stop(cluster) == QUORATE_OK);
}

static void cmap(void)
{
	quorate_t *cluster = three();
	cmap_handle_t handle;
	int changes = 0;

	CHECK(quorate_use_node(cluster, 2) == QUORATE_OK);
	CHECK(print_cluster_name());
	handle = connect_to_cmap();
	CHECK(local_node_id(handle) == 2);
	CHECK(track_versions(handle, &changes) == CS_OK);
	CHECK(publish_version(handle, 1) == CS_OK && next_version(handle) == CS_OK);
	CHECK(count_keys(handle, "example.") == 1);
	CHECK(withdraw_version(handle) && withdraw_version(handle));
	CHECK(cmap_dispatch(handle, CS_DISPATCH_ALL) == CS_OK && changes == 3);
	CHECK(replace_cmap_context(handle, &changes) == NULL);
	CHECK(quorate_kill(cluster, 2) == QUORATE_OK);
	CHECK(follow_keys(handle) == CS_ERR_LIBRARY);
	disconnect_from_cmap(handle);
	CHECK(quorate_stop(cluster) == QUORATE_OK);
}

static void cfg(void)
{
	const char *const options[] = {"--nodes", "3", "--pace", "real", NULL};
	quorate_t *cluster = quorate_start_with(options);
	corosync_cfg_handle_t handle;

	CHECK(cluster != NULL);
	CHECK(quorate_use_node(cluster, 2) == QUORATE_OK);
	CHECK(node_id_of_this_machine() == 2);
	CHECK(connect_to_cfg(&handle) == CS_OK && own_node_id(handle) == 2);
	CHECK(count_addresses(handle, 1) >= 1 && can_reach(handle, 1));
	CHECK(apply_configuration(handle) == CS_OK);
	CHECK(expel(handle, 99) == CS_ERR_NOT_EXIST);
	CHECK(shut_down(handle) == CS_OK);
	CHECK(follow_shutdowns(handle) == CS_ERR_LIBRARY);
	disconnect_from_cfg(handle);
	CHECK(quorate_stop(cluster) == QUORATE_OK);
}

static void cpg(void)
{
	const char *const options[] = {"--nodes", "3", "--pace", "real", NULL};
	quorate_t *cluster = quorate_start_with(options);
	cpg_handle_t handle;
	int messages = 0, other = 0;

	CHECK(cluster != NULL);
	CHECK(quorate_use_node(cluster, 2) == QUORATE_OK);
	CHECK(connect_to_cpg(&handle, &messages) == CS_OK);
	CHECK(join_workers(handle) == CS_OK);
	CHECK(tell_all(handle, "text") == CS_OK && send_zeros(handle, 2000000) == CS_OK);
	while (messages < 2) {
		CHECK(cpg_dispatch(handle, CS_DISPATCH_ONE) == CS_OK);
	}
	CHECK(has_members("workers") && !has_members("others"));
	CHECK(count_workers(handle) == 1 && print_groups(handle) == 1);
	CHECK(is_from_this_process(handle, 2, (uint32_t)getpid()));
	CHECK(replace_cpg_context(handle, &other) == &messages);
	CHECK(leave_workers(handle) == CS_OK);
	CHECK(quorate_kill(cluster, 2) == QUORATE_OK);
	CHECK(follow_group(handle) == CS_ERR_LIBRARY);
	disconnect_from_cpg(handle);
	CHECK(quorate_stop(cluster) == QUORATE_OK);
}

int main(int count, char **arguments)
{
	const char *const options[] = {"--scenario", arguments[count - 1], "--pace", "real",
				       NULL};
	quorate_t *cluster = quorate_start_with(options);

	CHECK(cluster != NULL && device_gives_a_vote(cluster));
	CHECK(quorate_qdevice_unregister(cluster, 1) == QUORATE_OK);
	SETTLE(cluster);
	CHECK(quorate_use_node(cluster, 1) == QUORATE_OK);
	devices(cluster);
	CHECK(quorate_stop(cluster) == QUORATE_OK);
	votes();
	quorum();
	cmap();
	cfg();
	cpg();
	clusters();
	programs();
	return 0;
}
