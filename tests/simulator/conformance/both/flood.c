/* When the ring is broken, fills totem's send queue, and prints what votequorum_getinfo then returns. */
#include <stdio.h>
#include <unistd.h>
#include <corosync/cpg.h>
#include <corosync/votequorum.h>

int main(void)
{
	static char bytes[1000];
	struct iovec message = {bytes, sizeof bytes};
	struct cpg_name group = {5, "flood"};
	cpg_callbacks_t no_cpg = {0};
	votequorum_callbacks_t no_votequorum = {0};
	struct votequorum_info info;
	votequorum_handle_t votes;
	cpg_handle_t cpg;

	if (votequorum_initialize(&votes, &no_votequorum) != CS_OK || cpg_initialize(&cpg, &no_cpg) != CS_OK ||
	    cpg_join(cpg, &group) != CS_OK || votequorum_getinfo(votes, 0, &info) != CS_OK)
		return 1;
	printf("%u votes at first\n", info.total_votes);
	fflush(stdout);
	while (unlink("broken") != 0)
		usleep(50000);
	for (int refusals = 0; refusals < 20;) {
		refusals = cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &message, 1) == CS_OK ? 0 : refusals + 1;
		if (refusals > 0)
			usleep(10000);
	}
	if (votequorum_getinfo(votes, 0, &info) != CS_OK)
		return 1;
	printf("%u votes after the flood\n", info.total_votes);
	return 0;
}
