/* Messages accumulate, because corosync or their receiver does not read them. */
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

static struct cpg_name group;

static cpg_handle_t joined(cpg_deliver_fn_t deliver)
{
	cpg_handle_t handle;

	if (group.length == 0) {
		group.length = (uint32_t)snprintf(group.value, sizeof(group.value), "backlog %d", getpid());
	}
	REPEATED(cpg_initialize(&handle, &(cpg_callbacks_t){deliver, NULL}));
	while (REPEATED(cpg_join(handle, &group)) == CS_ERR_TRY_AGAIN) {
		usleep(1000);
	}
	cpg_dispatch(handle, CS_DISPATCH_ONE);
	return handle;
}

static void join_and_stop_daemon(void)
{
	sender = joined(count);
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

static void send_texts(int number, size_t len)
{
	char text[] = "a text that is sent without its NUL";

	while (number > 0) {
		number -= cpg_mcast_joined(sender, CPG_TYPE_AGREED, &(struct iovec){text, len}, 1) == CS_OK;
	}
}

static void count_text(cpg_handle_t handle, const struct cpg_name *name, uint32_t node, uint32_t pid, void *message,
		       size_t len)
{
	if (strlen(message) != len) {
		puts("garbage follows the message");
	}
	count(handle, name, node, pid, message, len);
}

/* Leaves no zeros where the next call has its variables. The original's message lies far deeper. */
__attribute__((noinline)) static void fill_stack(void)
{
	volatile char bytes[32 << 10];

	for (size_t at = 0; at < sizeof(bytes); at++) {
		bytes[at] = 'x';
	}
}

/* The lengths rise, because the original leaves the end of a longer message in its buffer. */
TEST(message_in_backlog_can_be_read_as_string, .original = "done\n", .ours = "done\n")
{
	sender = joined(count_text);
	for (size_t len = 8; len <= 32; len += 4) {
		send_texts(50, len);
		usleep(20000);
		for (delivered = 0; delivered < 50;) {
			fill_stack();
			cpg_dispatch(sender, CS_DISPATCH_ONE);
		}
	}
	puts("done");
}

static void require(int has_succeeded)
{
	if (!has_succeeded) {
		abort();
	}
}

TEST(finalize_after_daemon_under_filter_loses_no_message, .original = "100\n", .ours = "100\n")
{
	cpg_handle_t receiver = joined(count);
	int ends[2];
	char byte;

	require(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
	if (fork() == 0) {
		refuse(SYS_acct);
		sender = joined(count);
		require(daemon(1, 1) == 0);
		require(write(ends[1], "", 1) == 1 && read(ends[1], &byte, 1) == 1);
		send_texts(100, 4);
		cpg_finalize(sender);
		_exit(0);
	}
	require(read(ends[0], &byte, 1) == 1);
	daemon_order("stop");
	require(write(ends[0], "", 1) == 1);
	usleep(200000);
	daemon_order("continue");
	/* The events are the service's arrival, its messages, and its departure. */
	for (int events = 0; events - delivered < 2; events++) {
		cpg_dispatch(receiver, CS_DISPATCH_ONE);
	}
	printf("%d\n", delivered);
}
