/* Reads the events of cpg and of the quorum service, so that a scenario can expect them. */
#include <poll.h>
#include <stddef.h>

#include <corosync/cpg.h>
#include <corosync/quorum.h>

int main(void)
{
	struct pollfd entries[] = {{.events = POLLIN}, {.events = POLLIN}};
	quorum_model_v1_data_t model = {.model = QUORUM_MODEL_V1};
	cpg_callbacks_t callbacks = {0};
	struct cpg_name group = {1, "g"};
	cpg_handle_t cpg;
	quorum_handle_t quorum;
	uint32_t type;

	if (cpg_initialize(&cpg, &callbacks) != CS_OK || cpg_join(cpg, &group) != CS_OK ||
	    quorum_model_initialize(&quorum, QUORUM_MODEL_V1, (quorum_model_data_t *)&model, &type, NULL) != CS_OK ||
	    quorum_trackstart(quorum, CS_TRACK_CHANGES) != CS_OK) {
		return 1;
	}
	cpg_fd_get(cpg, &entries[0].fd);
	quorum_fd_get(quorum, &entries[1].fd);
	while (cpg_dispatch(cpg, CS_DISPATCH_ALL) == CS_OK && quorum_dispatch(quorum, CS_DISPATCH_ALL) == CS_OK) {
		poll(entries, 2, -1);
	}
	return 1;
}
