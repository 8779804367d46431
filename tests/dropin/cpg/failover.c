/*
 * A child sends until corosync's queue is full, and exits without cpg_finalize(). Its parent counts what
 * arrives. The program first prints "kill" for the other node, and waits for a line.
 */
#include "cpg_common.h"
#include "test.h"

#include <sys/mman.h>

enum { REFUSALS_IN_A_ROW = 10 };

static int delivered, changes, departures;

static void on_message(UNUSED cpg_handle_t handle, UNUSED const struct cpg_name *group, UNUSED uint32_t node,
		       UNUSED uint32_t pid, UNUSED void *data, UNUSED size_t bytes)
{
	delivered++;
}

static void on_change(UNUSED cpg_handle_t handle, UNUSED const struct cpg_name *group,
		      UNUSED const struct cpg_address *members, UNUSED size_t member_count,
		      UNUSED const struct cpg_address *left, size_t left_count,
		      UNUSED const struct cpg_address *joined, UNUSED size_t joined_count)
{
	changes++;
	departures += (int)left_count;
}

static cpg_handle_t member(void)
{
	cpg_callbacks_t callbacks = { on_message, on_change };
	struct cpg_name group = named("failover");
	cpg_handle_t handle;

	changes = 0;
	if (cpg_initialize(&handle, &callbacks) != CS_OK || join(handle, &group) != CS_OK) {
		exit(2);
	}
	while (changes == 0) {
		cpg_dispatch(handle, CS_DISPATCH_ONE);
	}
	return handle;
}

static void send_until_full(cpg_handle_t handle, int *accepted)
{
	static char message[9000];
	struct iovec part = { message, sizeof(message) };

	for (int refusals = 0; refusals < REFUSALS_IN_A_ROW;) {
		if (cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1) == CS_OK) {
			++*accepted;
			refusals = 0;
		} else {
			refusals++;
			usleep(10000);
		}
	}
}

int main(void)
{
	int *accepted = mmap(NULL, sizeof(int), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	cpg_handle_t observer;

	begin();
	observer = member();
	if (fork() == 0) {
		cpg_handle_t sender = member();

		daemon_order("kill");
		send_until_full(sender, accepted);
		return 0;
	}
	while (departures == 0) {
		cpg_dispatch(observer, CS_DISPATCH_ONE);
	}
	if (delivered > 0 && delivered == *accepted) {
		puts("all delivered");
	} else {
		printf("%d accepted, %d delivered\n", *accepted, delivered);
	}
	return 0;
}
