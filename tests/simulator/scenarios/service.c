/*
 * service [MODE] - a daemon in a group that appends what happens to it to the file "life" in its node's directory, and
 * prints it. It exits with 1 when it has no corosync.
 *
 *   crash   aborts instead
 *   flood   on node 1, multicasts 70 MB after 10 s
 *   quit    exits with 3 when it is alone in the group after it was not
 */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <corosync/cpg.h>

static const char *mode = "";

static void note(const char *what, size_t number)
{
	char path[4096];
	FILE *file;

	snprintf(path, sizeof path, "%s/life", getenv("QUORATE_NODE_DIR"));
	file = fopen(path, "a");
	fprintf(file, "%s %zu\n", what, number);
	fclose(file);
	printf("%s %zu\n", what, number);
}

static void on_group(cpg_handle_t cpg, const struct cpg_name *name, const struct cpg_address *members,
		     size_t count, const struct cpg_address *left, size_t left_count,
		     const struct cpg_address *joined, size_t joined_count)
{
	(void)cpg, (void)name, (void)members, (void)left, (void)joined, (void)joined_count;
	note("members", count);
	if (count == 1 && left_count > 0 && strcmp(mode, "quit") == 0) {
		exit(3);
	}
}

static void flood(cpg_handle_t cpg)
{
	static char bytes[1000000];
	struct iovec message = {bytes, sizeof bytes};

	sleep(10);
	for (int sent = 0; sent < 70; usleep(10000)) {
		sent += cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &message, 1) == CS_OK;
		cpg_dispatch(cpg, CS_DISPATCH_ALL);
	}
}

static void serve(void)
{
	cpg_callbacks_t callbacks = {.cpg_confchg_fn = on_group};
	struct cpg_name group = {1, "g"};
	struct pollfd events = {.events = POLLIN};
	cpg_handle_t cpg;
	cs_error_t error;

	while ((error = cpg_initialize(&cpg, &callbacks)) == CS_ERR_TRY_AGAIN) {
		usleep(100000);
	}
	if (error != CS_OK) {
		return;
	}
	while ((error = cpg_join(cpg, &group)) == CS_ERR_TRY_AGAIN) {
		usleep(100000);
	}
	if (strcmp(mode, "flood") == 0 && strcmp(getenv("QUORATE_NODE"), "1") == 0) {
		flood(cpg);
	}
	cpg_fd_get(cpg, &events.fd);
	while (error == CS_OK) {
		poll(&events, 1, -1);
		error = events.revents & POLLHUP ? CS_ERR_LIBRARY : cpg_dispatch(cpg, CS_DISPATCH_ALL);
	}
}

int main(int count, char **arguments)
{
	mode = count > 1 ? arguments[1] : mode;
	note("start", 0);
	serve();
	note("lost", 0);
	if (strcmp(mode, "crash") == 0) {
		abort();
	}
	return 1;
}
