/* What a large cpg message costs its receiver and its sender. */
#include "one_service.h"

#include <malloc.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <corosync/cpg.h>

static cpg_handle_t connection;
static struct cpg_name group;
static int events;

/* As if net.core.wmem_max had the default of Debian 12. */
int setsockopt(int fd, int level, int option, const void *value, socklen_t len)
{
	static const int limit = 212992;

	if (level == SOL_SOCKET && option == SO_SNDBUF && *(const int *)value > limit) {
		value = &limit;
	}
	return syscall(SYS_setsockopt, fd, level, option, value, len);
}

static void on_event()
{
	events++;
}

static void await_event(void)
{
	for (int before = events; events == before;) {
		if (cpg_dispatch(connection, CS_DISPATCH_ONE) != CS_OK) {
			exit(1);
		}
	}
}

static void join(void)
{
	cpg_callbacks_t callbacks = {(cpg_deliver_fn_t)on_event, (cpg_confchg_fn_t)on_event};

	group.length = (uint32_t)sprintf(group.value, "large %d", getpid());
	cpg_initialize(&connection, &callbacks);
	while (cpg_join(connection, &group) == CS_ERR_TRY_AGAIN) {
		usleep(1000);
	}
	await_event();
}

static cs_error_t echo(size_t bytes)
{
	static char message[500000];
	cs_error_t result =
		cpg_mcast_joined(connection, CPG_TYPE_AGREED, &(struct iovec){message, bytes}, 1);

	if (result == CS_OK) {
		await_event();
	}
	return result;
}

static long page_faults(void)
{
	struct rusage usage;

	getrusage(RUSAGE_SELF, &usage);
	return usage.ru_minflt;
}

/* Any parameter of malloc fixes its threshold, above which each allocation is a new mapping. */
TEST(cpg_message_with_locked_memory_maps_no_buffer, .both = "fewer than 5 page faults each\n")
{
	enum { MESSAGES = 100 };

	mallopt(M_TRIM_THRESHOLD, 128 << 10);
	if (mlockall(MCL_CURRENT | MCL_FUTURE) != 0) {
		exit(1);
	}
	join();
	echo(9000);
	long before = page_faults();
	for (int i = 0; i < MESSAGES; i++) {
		echo(i % 2 ? 9000 : 100);
	}
	printf("%s than 5 page faults each\n", page_faults() - before < 5 * MESSAGES ? "fewer" : "more");
}

/* Rings take the message, and sockets refuse it with CS_ERR_TOO_BIG. */
TEST(cpg_message_beyond_socket_buffer_keeps_membership, .both = "next CS_OK\n")
{
	join();
	cs_error_t result = echo(500000);

	if (result == CS_OK || result == CS_ERR_TOO_BIG) {
		printf("next %s\n", cs_error_name(echo(1)));
	}
}
