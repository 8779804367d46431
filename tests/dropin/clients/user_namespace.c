/* Uses each library. The last line says whether the rings of the connections are mapped. */
#include <string.h>
#include <unistd.h>
#include <corosync/cfg.h>
#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>
#include "cs_error.h"
#include "library.h"

#define MUST(call) must(#call, call)

static char message[1500000];
static size_t received;
static int changes, notifications;

static void must(const char *call, cs_error_t result)
{
	if (result != CS_OK) {
		printf("%s: %s\n", call, cs_error_name(result));
		exit(0);
	}
}

static void on_quorum(quorum_handle_t handle, uint32_t quorate, uint64_t ring, uint32_t count, uint32_t *nodes)
{
	(void)handle, (void)quorate, (void)ring, (void)count, (void)nodes;
	notifications++;
}

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid,
		       void *data, size_t length)
{
	(void)handle, (void)group, (void)node, (void)pid;
	if (memcmp(data, message, length) != 0) {
		puts("a message has changed");
	}
	received += length;
}

static void on_change(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members,
		      size_t member_count, const struct cpg_address *left, size_t left_count,
		      const struct cpg_address *joined, size_t joined_count)
{
	(void)handle, (void)group, (void)members, (void)member_count, (void)left, (void)left_count;
	(void)joined, (void)joined_count;
	changes++;
}

/* Up to a message in fragments. Together they wrap around the rings. */
static void exchange_messages(cpg_handle_t cpg)
{
	struct cpg_name group = {5, "group"};
	size_t sent = 0;
	cs_error_t result;

	for (size_t i = 0; i < sizeof(message); i++) {
		message[i] = (char)(i % 251);
	}
	while ((result = cpg_join(cpg, &group)) == CS_ERR_TRY_AGAIN) {
		usleep(1000);
	}
	must("cpg_join", result);
	while (changes == 0) {
		MUST(cpg_dispatch(cpg, CS_DISPATCH_ONE));
	}
	for (size_t length = 1; length <= sizeof(message); length *= 3) {
		struct iovec part = {message, length * 3 > sizeof(message) ? sizeof(message) : length};

		while ((result = cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &part, 1)) == CS_ERR_TRY_AGAIN) {
			usleep(1000);
		}
		must("cpg_mcast_joined", result);
		for (sent += part.iov_len; received < sent;) {
			MUST(cpg_dispatch(cpg, CS_DISPATCH_ONE));
		}
	}
}

static int maps_ring(void)
{
	FILE *maps = fopen("/proc/self/maps", "r");
	char line[512];
	int found = 0;

	while (maps != NULL && fgets(line, sizeof(line), maps) != NULL) {
		found |= strstr(line, "/qb-") != NULL && strstr(line, "-data") != NULL;
	}
	return found;
}

int main(void)
{
	struct votequorum_info info;
	votequorum_handle_t votequorum;
	quorum_handle_t quorum;
	cmap_handle_t cmap;
	corosync_cfg_handle_t cfg;
	cpg_handle_t cpg;
	uint32_t type, number;
	int is_mapped;

	name_library("cpg_initialize");
	MUST(votequorum_initialize(&votequorum, &(votequorum_callbacks_t){0}));
	MUST(votequorum_getinfo(votequorum, 0, &info));
	printf("votequorum: votes %u\n", info.total_votes);

	MUST(quorum_initialize(&quorum, &(quorum_callbacks_t){on_quorum}, &type));
	MUST(quorum_trackstart(quorum, CS_TRACK_CURRENT));
	MUST(quorum_dispatch(quorum, CS_DISPATCH_ONE));
	printf("quorum: notifications %d\n", notifications);

	MUST(cmap_initialize(&cmap));
	MUST(cmap_get_uint32(cmap, "runtime.votequorum.this_node_id", &number));
	printf("cmap: node %u\n", number);

	MUST(corosync_cfg_initialize(&cfg, NULL));
	MUST(corosync_cfg_local_get(cfg, &number));
	printf("cfg: node %u\n", number);

	MUST(cpg_initialize(&cpg, &(cpg_callbacks_t){on_message, on_change}));
	exchange_messages(cpg);
	printf("cpg: bytes %zu\n", received);

	is_mapped = maps_ring();
	MUST(votequorum_finalize(votequorum));
	MUST(quorum_finalize(quorum));
	MUST(cmap_finalize(cmap));
	MUST(corosync_cfg_finalize(cfg));
	MUST(cpg_finalize(cpg));
	puts(is_mapped ? "mapped" : "not mapped");
	return 0;
}
