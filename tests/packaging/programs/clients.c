/* Asks each of corosync's services for the state of the node, with all client libraries in one process. */
#include <stdio.h>
#include <stdlib.h>
#include <corosync/cfg.h>
#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>

static void check(const char *call, cs_error_t result)
{
	if (result != CS_OK) {
		printf("%s: %s\n", call, cs_strerror(result));
		exit(1);
	}
}

#define CHECK(call) check(#call, call)

int main(void)
{
	corosync_cfg_handle_t cfg;
	cmap_handle_t cmap;
	cpg_handle_t cpg;
	quorum_handle_t quorum;
	votequorum_handle_t votequorum;
	struct votequorum_info info;
	unsigned int cfg_node, cpg_node;
	uint32_t type;
	char *name;
	int quorate;

	CHECK(corosync_cfg_initialize(&cfg, NULL));
	CHECK(corosync_cfg_local_get(cfg, &cfg_node));
	CHECK(corosync_cfg_finalize(cfg));
	CHECK(cmap_initialize(&cmap));
	CHECK(cmap_get_string(cmap, "nodelist.node.0.name", &name));
	CHECK(cmap_finalize(cmap));
	CHECK(cpg_initialize(&cpg, NULL));
	CHECK(cpg_local_get(cpg, &cpg_node));
	CHECK(cpg_finalize(cpg));
	CHECK(quorum_initialize(&quorum, NULL, &type));
	CHECK(quorum_getquorate(quorum, &quorate));
	CHECK(quorum_finalize(quorum));
	CHECK(votequorum_initialize(&votequorum, NULL));
	CHECK(votequorum_getinfo(votequorum, 0, &info));
	CHECK(votequorum_finalize(votequorum));
	printf("%u %s %u %d %u\n", cfg_node, name, cpg_node, quorate, info.total_votes);
	free(name);
	return 0;
}
