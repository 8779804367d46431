/* The functions of libquorate that tests/simulator/libquorate/control.c does not call successfully. */
#include <signal.h>
#include <sys/stat.h>

#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <quorate.h>

#include "test.h"

#define CHECK(condition) check(condition, #condition)
#define SUCCEEDS(call) check((call) == QUORATE_OK, #call)

/* Makes the call, and lets the cluster and its programs react. */
#define APPLY(call) (SUCCEEDS(call), SUCCEEDS(quorate_wait_idle(cluster, time_limit() * 1000)))

static quorate_t *cluster;

static quorate_node_t node(uint32_t id)
{
	quorate_node_t state = {0};

	SUCCEEDS(quorate_get_node(cluster, id, &state));
	return state;
}

/* How often the program of clusters/service.toml has started. */
static long starts(void)
{
	struct stat file;

	return stat("starts", &file) == 0 ? file.st_size : 0;
}

TEST(power_cycle_restarts_corosync_and_program)
{
	APPLY(quorate_power_off(cluster, 2));
	CHECK(node(2).running == QUORATE_DOWN && node(1).members == 2 && starts() == 1);
	APPLY(quorate_power_on(cluster, 2));
	CHECK(node(2).running == QUORATE_UP && node(1).members == 3 && starts() == 2);
	CHECK(quorate_power_on(cluster, 2) == QUORATE_ERR_STATE);
}

TEST(program_starts_again_only_after_signal)
{
	APPLY(quorate_start_program(cluster, 2, "service"));
	CHECK(starts() == 1);
	APPLY(quorate_signal(cluster, 2, "service", SIGKILL));
	APPLY(quorate_start_program(cluster, 2, "service"));
	CHECK(starts() == 2);
	CHECK(quorate_signal(cluster, 2, "unknown", SIGKILL) == QUORATE_ERR_INVALID);
}

TEST(restart_forms_new_ring)
{
	uint64_t ring = node(1).ring_id.seq;

	APPLY(quorate_restart(cluster, 3));
	CHECK(node(1).ring_id.seq > ring && node(1).members == 3);
}

TEST(step_advances_virtual_time)
{
	uint64_t before, after;

	SUCCEEDS(quorate_do(cluster, "kill = 3"));
	CHECK(node(3).running == QUORATE_DOWN);
	SUCCEEDS(quorate_get_time_us(cluster, &before));
	SUCCEEDS(quorate_step(cluster));
	SUCCEEDS(quorate_get_time_us(cluster, &after));
	CHECK(after > before);
}

TEST(set_expected_reaches_other_nodes)
{
	CHECK(node(2).highest_expected == 4);
	APPLY(quorate_set_expected(cluster, 1, 5));
	CHECK(node(2).highest_expected == 5);
}

TEST(stopped_device_loses_its_vote)
{
	APPLY(quorate_qdevice_vote(cluster, 1, 1));
	CHECK(node(1).total_votes == 4);
	SUCCEEDS(quorate_qdevice_stop(cluster, 1));
	APPLY(quorate_advance_ms(cluster, 60000));
	CHECK(node(1).total_votes == 3);
}

TEST(set_key_is_visible_in_cmap)
{
	cmap_handle_t handle;
	char *value = NULL;

	SUCCEEDS(quorate_set_key(cluster, 1, "test.key", "text"));
	CHECK(cmap_initialize(&handle) == CS_OK);
	CHECK(cmap_get_string(handle, "test.key", &value) == CS_OK && strcmp(value, "text") == 0);
	free(value);
}

TEST(flow_control_refuses_messages_until_it_ends)
{
	struct cpg_name group = {5, "group"};
	struct iovec message = {"hello", 5};
	cpg_callbacks_t callbacks = {0};
	cpg_handle_t handle;

	CHECK(cpg_initialize(&handle, &callbacks) == CS_OK);
	CHECK(cpg_join(handle, &group) == CS_OK);
	SUCCEEDS(quorate_flow_control(cluster, 1, 1000));
	CHECK(cpg_mcast_joined(handle, CPG_TYPE_AGREED, &message, 1) == CS_ERR_TRY_AGAIN);
	SUCCEEDS(quorate_advance_ms(cluster, 2000));
	CHECK(cpg_mcast_joined(handle, CPG_TYPE_AGREED, &message, 1) == CS_OK);
}

int main(int count, char **arguments)
{
	const char *options[] = {"--scenario", getenv("SCENARIO"), NULL};
	int status;

	setvbuf(stdout, NULL, _IOLBF, 0);
	cluster = quorate_start_with(options);
	if (cluster == NULL || quorate_use_node(cluster, 1) != QUORATE_OK) {
		fprintf(stderr, "%s\n", quorate_error_text());
		return 1;
	}
	SUCCEEDS(quorate_wait_idle(cluster, time_limit() * 1000));
	status = run_test(count, arguments);
	SUCCEEDS(quorate_stop(cluster));
	return status;
}
