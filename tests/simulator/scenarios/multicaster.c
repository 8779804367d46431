/*
 * Multicasts a message every second of 20, and repeats one that flow control refuses: after a
 * pause with the argument "sleep", otherwise at once. Prints how long that took, and the rings of
 * cpg, quorum and votequorum.
 */
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static int delivered;

static void must(cs_error_t result)
{
	if (result != CS_OK) {
		printf("error %d\n", result);
		exit(1);
	}
}

static double now(void)
{
	struct timespec time;

	clock_gettime(CLOCK_MONOTONIC, &time);
	return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid,
		       void *message, size_t size)
{
	(void)handle, (void)group, (void)node, (void)pid, (void)message, (void)size;
	delivered++;
}

static void on_totem(cpg_handle_t handle, struct cpg_ring_id ring, uint32_t count, const uint32_t *nodes)
{
	(void)handle, (void)count, (void)nodes;
	printf("cpg %" PRIx64 "\n", ring.seq);
}

static void on_quorum(quorum_handle_t handle, uint32_t quorate, uint64_t seq, uint32_t count, uint32_t *nodes)
{
	(void)handle, (void)quorate, (void)count, (void)nodes;
	printf("quorum %" PRIx64 "\n", seq);
}

static void on_nodelist(votequorum_handle_t handle, uint64_t context, votequorum_ring_id_t ring,
			uint32_t count, uint32_t nodes[])
{
	(void)handle, (void)context, (void)count, (void)nodes;
	printf("votequorum %" PRIx64 "\n", ring.seq);
}

int main(int count, char **arguments)
{
	cpg_model_v1_data_t model = {
		.model = CPG_MODEL_V1, .cpg_deliver_fn = on_message, .cpg_totem_confchg_fn = on_totem
	};
	quorum_callbacks_t quorum_callbacks = { .quorum_notify_fn = on_quorum };
	votequorum_callbacks_t votequorum_callbacks = { .votequorum_nodelist_notify_fn = on_nodelist };
	struct cpg_name group = { 1, "g" };
	struct iovec message = { "m", 1 };
	int sleeps = count > 1 && strcmp(arguments[1], "sleep") == 0;
	cpg_handle_t cpg;
	quorum_handle_t quorum;
	votequorum_handle_t votequorum;
	uint32_t type;

	must(cpg_model_initialize(&cpg, CPG_MODEL_V1, (cpg_model_data_t *)&model, NULL));
	must(quorum_initialize(&quorum, &quorum_callbacks, &type));
	must(votequorum_initialize(&votequorum, &votequorum_callbacks));
	must(quorum_trackstart(quorum, CS_TRACK_CHANGES_ONLY));
	must(votequorum_trackstart(votequorum, 0, CS_TRACK_CHANGES_ONLY));
	must(cpg_join(cpg, &group));
	for (int sent = 0; sent < 20; sent++) {
		double start = now();
		cs_error_t result;

		while ((result = cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &message, 1)) == CS_ERR_TRY_AGAIN) {
			if (sleeps) {
				usleep(100000);
			}
		}
		must(result);
		if (now() - start > 1) {
			printf("refused for %.0f s\n", now() - start);
		}
		sleep(1);
		must(cpg_dispatch(cpg, CS_DISPATCH_ALL));
		must(quorum_dispatch(quorum, CS_DISPATCH_ALL));
		must(votequorum_dispatch(votequorum, CS_DISPATCH_ALL));
	}
	printf("delivered %d\n", delivered);
	return 0;
}
