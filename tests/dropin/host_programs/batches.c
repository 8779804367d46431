/* A backlog of messages, which our libraries deliver in batches. No program may notice the batches. */
#include "one_service.h"

#include <corosync/cpg.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>

/* More than two batches, and fewer notification bytes than a socket holds. */
#define BACKLOG 150
/* Too long for a batch. */
#define LONG_MESSAGE 70000

/* Shared with forked children. */
struct member {
	cpg_handle_t handle;
	struct cpg_name group;
	int fd;
	_Atomic int received, misplaced, damaged, times[BACKLOG];
	int received_at_last_change;
};

static void (*in_callback)(struct member *member, int number);
static void *_Atomic last_message;

static size_t length_of(int number)
{
	return number == 100 ? LONG_MESSAGE : number % 31 == 30 ? 9001 : 1 + (size_t)number * 3;
}

static struct member *member_of(cpg_handle_t handle)
{
	void *member = NULL;

	cpg_context_get(handle, &member);
	return member;
}

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid,
		       void *message, size_t length)
{
	struct member *member = member_of(handle);
	unsigned char *bytes = message;
	int number = bytes[0];

	(void)node, (void)pid;
	member->times[number]++;
	last_message = message;
	member->misplaced += member->received++ != number;
	/* The original's buffer has room for this, and some programs rely on that. */
	bytes[length] = 0;
	if (in_callback != NULL) {
		in_callback(member, number);
	}
	member->damaged += length != length_of(number) || (uintptr_t)bytes % 8 != 0 ||
			   memcmp(group->value, member->group.value, member->group.length) != 0;
	for (size_t at = 0; at < length; at += 97) {
		member->damaged += bytes[at] != number || bytes[length - 1] != number;
	}
}

static void on_change(cpg_handle_t handle)
{
	member_of(handle)->received_at_last_change = member_of(handle)->received;
}

static void join_group(cpg_handle_t handle, const struct cpg_name *group)
{
	while (cpg_join(handle, group) == CS_ERR_TRY_AGAIN) {
		usleep(1000);
	}
}

static struct member *new_member(void)
{
	static int members;
	struct member *member = mmap(NULL, sizeof(*member), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

	member->group.length = (uint32_t)sprintf(member->group.value, "batches %d %d", getpid(), members++);
	cpg_initialize(&member->handle, &(cpg_callbacks_t){on_message, (cpg_confchg_fn_t)(void (*)(void))on_change});
	cpg_context_set(member->handle, member);
	cpg_fd_get(member->handle, &member->fd);
	join_group(member->handle, &member->group);
	cpg_dispatch(member->handle, CS_DISPATCH_ONE);
	return member;
}

static void send_range(struct member *member, int first, int end)
{
	static char bytes[LONG_MESSAGE];

	for (int number = first; number < end; number++) {
		struct iovec part = {memset(bytes, number, length_of(number)), length_of(number)};

		while (cpg_mcast_joined(member->handle, CPG_TYPE_AGREED, &part, 1) == CS_ERR_TRY_AGAIN) {
			usleep(1000);
		}
	}
}

static void await_events(struct member *member, int count)
{
	for (int queued = 0; queued < count; ioctl(member->fd, FIONREAD, &queued)) {
		usleep(1000);
	}
}

static struct member *with_backlog(void)
{
	struct member *member = new_member();

	send_range(member, 0, BACKLOG);
	await_events(member, BACKLOG);
	return member;
}

static bool is_readable(struct member *member)
{
	return poll(&(struct pollfd){.fd = member->fd, .events = POLLIN}, 1, 0) == 1;
}

static void *drain(void *member)
{
	return (void *)(intptr_t)cpg_dispatch(((struct member *)member)->handle, CS_DISPATCH_ALL);
}

/* Whether the backlog has arrived intact and once, apart from so many messages, and nothing is left. */
static bool has_arrived(struct member *member, int may_lose)
{
	bool is_right = member->damaged == 0 && !is_readable(member);

	for (int number = 0; number < BACKLOG; number++) {
		is_right &= member->times[number] <= 1;
		may_lose -= member->times[number] == 0;
	}
	cpg_finalize(member->handle);
	return is_right && may_lose >= 0;
}

#define IN_ORDER "ok in order\n"

static void check_in_order(struct member *member)
{
	check(has_arrived(member, 0) && member->misplaced == 0, "in order");
}

static void compare_descriptor(struct member *member, int number)
{
	if (is_readable(member) != (number < BACKLOG - 1)) {
		printf("wrong readiness at %d\n", number);
	}
}

TEST(descriptor_is_readable_until_last_message_of_backlog, .both = IN_ORDER)
{
	struct member *member = with_backlog();

	in_callback = compare_descriptor;
	for (int number = 0; number < BACKLOG; number++) {
		cpg_dispatch(member->handle, CS_DISPATCH_ONE_NONBLOCKING);
		member->misplaced += member->received != number + 1;
	}
	check_in_order(member);
}

static int batched;

/* Only the messages of a batch are in the library's static memory. */
static void count_batched(struct member *member, int number)
{
	(void)member, (void)number;
	batched += dladdr(last_message, &(Dl_info){0}) != 0;
}

/* The other tests of this file would also pass without batches. */
TEST(backlog_comes_in_batches, .ours = "ok most messages were in a batch\n" IN_ORDER)
{
	struct member *member = with_backlog();

	in_callback = count_batched;
	drain(member);
	check(batched > BACKLOG / 2, "most messages were in a batch");
	check_in_order(member);
}

static void drain_at_fifth(struct member *member, int number)
{
	if (number == 5) {
		drain(member);
	}
}

TEST(message_stays_intact_while_its_callback_dispatches_backlog, .both = IN_ORDER)
{
	struct member *member = with_backlog();

	in_callback = drain_at_fifth;
	drain(member);
	check_in_order(member);
}

TEST(handles_that_take_turns_get_their_own_backlogs, .both = IN_ORDER IN_ORDER)
{
	struct member *one = with_backlog(), *other = with_backlog();

	for (int number = 0; number < BACKLOG; number++) {
		cpg_dispatch(one->handle, CS_DISPATCH_ONE);
		cpg_dispatch(other->handle, CS_DISPATCH_ONE);
	}
	check_in_order(one);
	check_in_order(other);
}

TEST(change_of_members_keeps_its_place_in_backlog, .both = "20 before the change\n" IN_ORDER)
{
	struct member *member = new_member();

	send_range(member, 0, 20);
	await_events(member, 20);
	if (fork() == 0) {
		cpg_handle_t visitor;

		cpg_initialize(&visitor, &(cpg_callbacks_t){0});
		join_group(visitor, &member->group);
		cpg_dispatch(visitor, CS_DISPATCH_ONE);
		_exit(0);
	}
	wait(NULL);
	await_events(member, 20 + 2);
	send_range(member, 20, BACKLOG);
	await_events(member, BACKLOG + 2);
	drain(member);
	printf("%d before the change\n", member->received_at_last_change);
	check_in_order(member);
}

/* _Fork() runs no fork handler that could help. */
TEST(processes_that_take_turns_share_backlog, .both = IN_ORDER)
{
	struct member *member = with_backlog();

	for (int number = 0; number < BACKLOG; number += 2) {
		cpg_dispatch(member->handle, CS_DISPATCH_ONE_NONBLOCKING);
#if __GLIBC_PREREQ(2, 34)
		pid_t child = _Fork();
#else
		pid_t child = fork();
#endif
		if (child == 0) {
			cpg_dispatch(member->handle, CS_DISPATCH_ONE_NONBLOCKING);
			_exit(0);
		}
		wait(NULL);
	}
	check_in_order(member);
}

static void replace_handle_at_fifth(struct member *member, int number)
{
	if (number == 5) {
		in_callback = NULL;
		cpg_finalize(member->handle);
		member = with_backlog();
		drain(member);
		check_in_order(member);
	}
}

TEST(finalize_in_callback_ends_backlog_and_keeps_message, .both = IN_ORDER "6 received, 0 damaged\n")
{
	struct member *member = with_backlog();

	in_callback = replace_handle_at_fifth;
	drain(member);
	drain(member);
	printf("%d received, %d damaged\n", member->received, member->damaged);
}

static sigjmp_buf target;

static void jump_at_each_seventh(struct member *member, int number)
{
	(void)member;
	if (number % 7 == 6) {
		siglongjmp(target, 1);
	}
}

TEST(backlog_continues_after_jumps_out_of_callbacks, .both = IN_ORDER)
{
	struct member *volatile member = with_backlog();

	in_callback = jump_at_each_seventh;
	sigsetjmp(target, 1);
	drain(member);
	check_in_order(member);
}

static void cancel_at_fifth(struct member *member, int number)
{
	(void)member;
	if (number == 5) {
		pthread_cancel(pthread_self());
	}
}

TEST(cancellation_takes_effect_between_callbacks_of_backlog, .both = "6 received\n" IN_ORDER)
{
	struct member *member = with_backlog();
	pthread_t thread;

	in_callback = cancel_at_fifth;
	pthread_create(&thread, NULL, drain, member);
	pthread_join(thread, NULL);
	printf("%d received\n", member->received);
	drain(member);
	check_in_order(member);
}

TEST(backlog_continues_after_finalize_in_child, .ours = IN_ORDER)
{
	struct member *member = with_backlog();

	for (int number = 0; number < 5; number++) {
		cpg_dispatch(member->handle, CS_DISPATCH_ONE);
	}
	if (fork() == 0) {
		cpg_finalize(member->handle);
		_exit(0);
	}
	wait(NULL);
	drain(member);
	check_in_order(member);
}

static void yield(struct member *member, int number)
{
	(void)member, (void)number;
	usleep(1);
}

TEST(threads_of_two_processes_get_each_message_of_backlog_once, .ours = "0 wrong\n")
{
	int wrong = 0;

	for (int round = 0; round < rounds(100); round++) {
		struct member *member = with_backlog();
		pthread_t thread;

		in_callback = round % 2 ? yield : NULL;
		pid_t child = fork();
		pthread_create(&thread, NULL, drain, member);
		drain(member);
		pthread_join(thread, NULL);
		if (child == 0) {
			_exit(0);
		}
		wait(NULL);
		wrong += !has_arrived(member, 0);
	}
	printf("%d wrong\n", wrong);
}

static struct member *interrupted;
static timer_t timer;

/* The first dispatch of a child is slow, so the time counts from a callback. */
static void start_timer(struct member *member, int number)
{
	(void)member, (void)number;
	in_callback = NULL;
	timer_settime(timer, 0, &(struct itimerspec){.it_value.tv_nsec = 1 + rand() % 200000}, NULL);
}

/* Each round has a new process, because a process that has left a batch gets no further one. */
static void interrupt_at_random_moments(int signal_number, void (*handler)(int), int may_lose)
{
	static int wrong, round;

	signal(signal_number, handler);
	for (round = 0; round < rounds(150); round++) {
		int status;

		interrupted = with_backlog();
		if (fork() == 0) {
			srand((unsigned)getpid());
			timer_create(CLOCK_MONOTONIC, &(struct sigevent){.sigev_notify = SIGEV_SIGNAL, .sigev_signo = signal_number}, &timer);
			in_callback = start_timer;
			sigsetjmp(target, 1);
			drain(interrupted);
			_exit(0);
		}
		wait(&status);
		wrong += status != 0 && status != SIGKILL;
		drain(interrupted);
		wrong += !has_arrived(interrupted, may_lose);
	}
	printf("%d wrong\n", wrong);
}

static void jump(int signal)
{
	(void)signal;
	siglongjmp(target, 1);
}

static void drain_in_handler(int signal)
{
	(void)signal;
	drain(interrupted);
}

TEST(jump_during_backlog_loses_one_message_at_most, .ours = "0 wrong\n")
{
	interrupt_at_random_moments(SIGUSR1, jump, 1);
}

TEST(kill_during_backlog_loses_one_message_at_most, .ours = "0 wrong\n")
{
	interrupt_at_random_moments(SIGKILL, SIG_DFL, 1);
}

TEST(dispatch_in_handler_during_backlog_loses_nothing, .ours = "0 wrong\n")
{
	interrupt_at_random_moments(SIGUSR1, drain_in_handler, 0);
}

static uint64_t notifications, misplaced_notifications;

static void compare_context(votequorum_handle_t handle, uint64_t context)
{
	(void)handle;
	misplaced_notifications += context != notifications++;
}

/* These events fill our ring twice, and fit into the original's. */
TEST(burst_that_overflows_ring_arrives_in_order, .both = IN_ORDER)
{
	const uint64_t requests = 5000;
	votequorum_callbacks_t callbacks = {
		.votequorum_quorum_notify_fn = (votequorum_quorum_notification_fn_t)(void (*)(void))compare_context,
	};
	votequorum_handle_t handle;

	votequorum_initialize(&handle, &callbacks);
	for (uint64_t context = 0; context < requests; context++) {
		votequorum_trackstart(handle, context, CS_TRACK_CURRENT);
	}
	while (notifications < requests && votequorum_dispatch(handle, CS_DISPATCH_ONE) == CS_OK) {
	}
	check(notifications == requests && misplaced_notifications == 0, "in order");
}
