/* A sender gives up while corosync reads no requests. Corosync must serve other clients afterwards. */
#include "one_service.h"
#include "filters.h"

#include <corosync/cpg.h>
#include <setjmp.h>
#include <signal.h>
#include <sys/socket.h>

static cpg_handle_t sender;
static volatile int sent, delivered;
static sigjmp_buf target;

static void count(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *message,
		  size_t len)
{
	(void)handle, (void)group, (void)node, (void)pid, (void)message, (void)len;
	delivered++;
}

static void join_and_stop_daemon(void)
{
	struct cpg_name group;

	group.length = (uint32_t)snprintf(group.value, sizeof(group.value), "backlog %d", getpid());
	REPEATED(cpg_initialize(&sender, &(cpg_callbacks_t){count, NULL}));
	while (REPEATED(cpg_join(sender, &group)) == CS_ERR_TRY_AGAIN) {
		usleep(1000);
	}
	cpg_dispatch(sender, CS_DISPATCH_ONE);
	daemon_order("stop");
}

static void shrink_socket(void)
{
	const int smallest = 1;
	int fd;

	cpg_fd_get(sender, &fd);
	setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &smallest, sizeof(smallest));
}

static cs_error_t send_until_failure(size_t len)
{
	static char message[100000];
	cs_error_t result;

	while ((result = cpg_mcast_joined(sender, CPG_TYPE_AGREED, &(struct iovec){message, len}, 1)) == CS_OK) {
		sent++;
	}
	return result;
}

/* The sender makes no further request, which would pay a byte that it owes. */
static void check_daemon_serves(void)
{
	votequorum_handle_t other;
	unsigned node;

	daemon_order("continue");
	while (delivered < sent && cpg_dispatch(sender, CS_DISPATCH_ONE) == CS_OK) {
	}
	other = opened();
	check(REPEATED(info_of(other, 0, &node)) == CS_OK, "call of another client");
}

static void check_timeout_sends_nothing(void)
{
	check(send_until_failure(1) == CS_ERR_TIMEOUT, "timeout");
	check_daemon_serves();
	cpg_dispatch(sender, CS_DISPATCH_ALL);
	check(delivered == sent, "exactly the accepted messages arrive");
}

TEST(send_that_times_out_owes_nothing)
{
	setenv("QUORATE_TIMEOUT_MS", "200", 1);
	join_and_stop_daemon();
	check_timeout_sends_nothing();
}

TEST(send_that_times_out_on_small_socket_owes_nothing)
{
	setenv("QUORATE_TIMEOUT_MS", "200", 1);
	join_and_stop_daemon();
	shrink_socket();
	check_timeout_sends_nothing();
}

TEST(send_that_cannot_enlarge_its_socket_ends_connection)
{
	setenv("QUORATE_TIMEOUT_MS", "200", 1);
	join_and_stop_daemon();
	shrink_socket();
	refuse(SYS_setsockopt);
	check(send_until_failure(1) == CS_ERR_TIMEOUT, "timeout");
	check_daemon_serves();
	check(send_until_failure(1) == CS_ERR_LIBRARY, "the connection has ended");
}

static void jump(int signal)
{
	(void)signal;
	siglongjmp(target, 1);
}

static void *send_until_jump(void *unused)
{
	if (sigsetjmp(target, 1) == 0) {
		entered = gettid();
		send_until_failure(1);
	}
	return unused;
}

TEST(send_that_is_left_by_jump_owes_nothing)
{
	pthread_t thread;

	signal(SIGUSR1, jump);
	join_and_stop_daemon();
	pthread_create(&thread, NULL, send_until_jump, NULL);
	wait_asleep(&entered);
	pthread_kill(thread, SIGUSR1);
	pthread_join(thread, NULL);
	check_daemon_serves();
}

TEST(send_to_full_ring_of_killed_daemon_returns_library,
     .original = "CS_ERR_TRY_AGAIN\nCS_ERR_TRY_AGAIN\n", .ours = "CS_ERR_TRY_AGAIN\nCS_ERR_LIBRARY\n")
{
	join_and_stop_daemon();
	puts(cs_error_name(send_until_failure(100000)));
	daemon_order("kill");
	puts(cs_error_name(send_until_failure(100000)));
}
