/* However a sender ends in an orderly way, the group gets the messages that it has sent. */
#include "cpg_common.h"
#include "test.h"

#include <pthread.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>

static cpg_handle_t handle;
static int delivered, changes, departures, has_own_message, exits_in_callback;
static int to_observer[2], to_sender[2];
static pid_t sender;

static void on_message(cpg_handle_t unused, const struct cpg_name *name, uint32_t node, uint32_t pid,
		       void *data, size_t len)
{
	(void)unused, (void)name, (void)node, (void)data, (void)len;
	has_own_message |= (pid_t)pid == getpid();
	delivered += (pid_t)pid == sender;
}

static void on_change(cpg_handle_t unused, const struct cpg_name *name, const struct cpg_address *members,
		      size_t member_count, const struct cpg_address *left, size_t left_count,
		      const struct cpg_address *joined, size_t joined_count)
{
	(void)unused, (void)name, (void)members, (void)member_count, (void)left, (void)joined, (void)joined_count;
	changes++;
	departures += (int)left_count;
	if (exits_in_callback) {
		exit(0);
	}
}

static void connect_and_join(void)
{
	cpg_callbacks_t callbacks = { on_message, on_change };
	struct cpg_name group = named("endings");

	changes = 0;
	if (cpg_initialize(&handle, &callbacks) != CS_OK || join(handle, &group) != CS_OK) {
		_exit(2);
	}
}

static void tell(int *pipe_ends, int number)
{
	if (write(pipe_ends[1], &number, sizeof(number)) != sizeof(number)) {
		_exit(2);
	}
}

static int hear(int *pipe_ends)
{
	int number;

	if (read(pipe_ends[0], &number, sizeof(number)) != sizeof(number)) {
		_exit(2);
	}
	return number;
}

/* Sends until the library refuses, at most `count` messages, and tells the observer how many. */
static void send_some(int count, size_t bytes)
{
	struct iovec part = { calloc(1, bytes), bytes };
	int accepted = 0;

	while (accepted < count && cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1) == CS_OK) {
		accepted++;
	}
	free(part.iov_base);
	tell(to_observer, accepted);
}

/*
 * Runs `send_and_end` in a process of the group, with the event of its join still queued. Freezes
 * corosync before the first message, and returns the number of accepted messages after the last.
 */
static int start_sender(void (*send_and_end)(void))
{
	connect_and_join();
	fflush(NULL);
	if (pipe(to_observer) != 0 || pipe(to_sender) != 0 || (sender = fork()) == 0) {
		connect_and_join();
		hear(to_sender);
		send_and_end();
		exit(0);
	}
	while (changes < 2) {
		cpg_dispatch(handle, CS_DISPATCH_ONE);
	}
	daemon_order("stop");
	tell(to_sender, 0);
	return hear(to_observer);
}

/* Lets corosync go on after a moment, and compares what it delivers with what was accepted. */
static void count_messages(int accepted)
{
	int status = -1;

	usleep(100000);
	daemon_order("continue");
	while (departures == 0) {
		cpg_dispatch(handle, CS_DISPATCH_ONE);
	}
	/* If the pause has caused a new ring, the departure can overtake messages that corosync has read. */
	multicast(handle, "end", 3);
	while (!has_own_message) {
		cpg_dispatch(handle, CS_DISPATCH_ONE);
	}
	waitpid(sender, &status, 0);
	printf("sender %d, %s\n", status, accepted > 0 && delivered == accepted ? "all delivered" : "some lost");
}

/* Keeps corosync frozen until the sender has ended. A sender that waits for 60 s is killed. */
static void await_end(void)
{
	int status = -1;

	for (int tries = 0; waitpid(sender, &status, WNOHANG) == 0; tries++) {
		if (tries == 3000) {
			kill(sender, SIGKILL);
		}
		usleep(10000);
	}
	daemon_order("continue");
	printf("the sender has ended with status %d\n", status);
}

static void observe(void (*send_and_end)(void))
{
	count_messages(start_sender(send_and_end));
}

#define DELIVERED "sender 0, all delivered\n"
#define ENDED "the sender has ended with status 0\n"
#define LOST "sender 0, some lost\n"

static void send_hundred(void)
{
	send_some(100, 10);
}

TEST(exit_delivers_messages, .original = LOST, .ours = DELIVERED)
{
	observe(send_hundred);
}

TEST(exit_gives_up_after_timeout, .both = ENDED)
{
	setenv("QUORATE_TIMEOUT_MS", "3000", 1);
	start_sender(send_hundred);
	await_end();
}

static void *send_for_ever(void *unused)
{
	while (multicast(handle, "more", 4) == CS_OK) {
	}
	return unused;
}

static void exit_beside_sending_thread(void)
{
	pthread_t thread;

	send_hundred();
	pthread_create(&thread, NULL, send_for_ever, NULL);
}

TEST(exit_does_not_wait_for_later_messages_of_other_thread, .ours = ENDED)
{
	start_sender(exit_beside_sending_thread);
	daemon_order("continue");
	await_end();
}

static void signal_during_wait(int number)
{
	usleep(500000);
	kill(sender, number);
}

TEST(sigterm_ends_wait_at_exit, .ours = "the sender has ended with status 15\n")
{
	start_sender(send_hundred);
	signal_during_wait(SIGTERM);
	await_end();
}

#define CAUGHT "caught\n"

static void on_signal(int number)
{
	(void)number;
	if (write(STDOUT_FILENO, CAUGHT, strlen(CAUGHT)) < 0) {
		_exit(2);
	}
}

static void catch_and_send(void)
{
	signal(SIGTERM, on_signal);
	signal(SIGINT, on_signal);
	send_hundred();
}

TEST(caught_sigterm_ends_wait_at_exit, .ours = CAUGHT ENDED)
{
	start_sender(catch_and_send);
	signal_during_wait(SIGTERM);
	await_end();
}

TEST(caught_sigint_ends_wait_at_exit, .ours = CAUGHT ENDED)
{
	start_sender(catch_and_send);
	signal_during_wait(SIGINT);
	await_end();
}

static void send_with_watchdog(void)
{
	send_hundred();
	alarm(2);
}

TEST(other_signal_is_delivered_during_wait_at_exit, .ours = "the sender has ended with status 14\n")
{
	start_sender(send_with_watchdog);
	await_end();
}

/* A program that polls a signalfd may exit without reading it. */
static void exit_with_pending_sigterm(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigprocmask(SIG_BLOCK, &set, NULL);
	kill(getpid(), SIGTERM);
	send_hundred();
}

TEST(sigterm_from_before_exit_does_not_end_wait, .ours = DELIVERED)
{
	int accepted = start_sender(exit_with_pending_sigterm);

	usleep(1500000);
	count_messages(accepted);
}

TEST(second_sigterm_ends_wait_although_it_is_blocked, .ours = ENDED)
{
	start_sender(exit_with_pending_sigterm);
	signal_during_wait(SIGTERM);
	await_end();
}

static void ignore_and_send(void)
{
	signal(SIGINT, SIG_IGN);
	signal(SIGUSR1, on_signal);
	send_hundred();
}

TEST(ignored_and_other_signals_do_not_end_wait, .ours = CAUGHT DELIVERED)
{
	int accepted = start_sender(ignore_and_send);

	signal_during_wait(SIGINT);
	signal_during_wait(SIGUSR1);
	usleep(500000);
	count_messages(accepted);
}

static bool sends_in_destructor;

__attribute__((destructor)) static void last_words(void)
{
	if (sends_in_destructor) {
		send_hundred();
	}
}

static void send_in_destructor(void)
{
	sends_in_destructor = true;
}

TEST(exit_delivers_messages_of_destructor, .original = LOST, .ours = DELIVERED)
{
	observe(send_in_destructor);
}

static void exit_in_callback(void)
{
	send_hundred();
	exits_in_callback = 1;
	cpg_dispatch(handle, CS_DISPATCH_ONE);
	_exit(3);
}

TEST(exit_in_callback_delivers_messages, .original = LOST, .ours = DELIVERED)
{
	observe(exit_in_callback);
}

static void *ask(void *unused)
{
	cpg_local_get(handle, &local);
	return unused;
}

static void exit_during_call(void)
{
	pthread_t thread;

	pthread_create(&thread, NULL, ask, NULL);
	usleep(20000);
	send_some(1, 10);
}

TEST(exit_during_call_of_other_thread_delivers_message, .ours = DELIVERED)
{
	observe(exit_during_call);
}

static void exit_in_background(void)
{
	pid_t parent = getpid();

	send_hundred();
	if (fork() != 0) {
		_exit(0);
	}
	while (getppid() == parent) {
		usleep(1000);
	}
}

TEST(exit_after_daemon_delivers_messages_of_parent, .original = LOST, .ours = DELIVERED)
{
	observe(exit_in_background);
}

static void exit_in_worker(void)
{
	struct rusage usage;

	send_hundred();
	if (fork() == 0) {
		exit(0);
	}
	/* Waiting takes hundreds of short sleeps. */
	wait3(NULL, 0, &usage);
	_exit(usage.ru_nvcsw > 50);
}

TEST(exit_of_worker_does_not_wait_for_messages_of_parent, .both = ENDED)
{
	start_sender(exit_in_worker);
	await_end();
}

static void fill_ring_and_finalize(void)
{
	static char message[1 << 19];
	int accepted = 0;

	/* Ever shorter messages leave hardly a byte of the ring free, with any size of pages. */
	for (size_t bytes = sizeof(message); bytes > 0; bytes /= 2) {
		struct iovec part = { message, bytes - 1 };

		while (cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1) == CS_OK) {
			accepted++;
		}
	}
	tell(to_observer, accepted);
	_exit(cpg_finalize(handle) != CS_OK);
}

TEST(finalize_with_full_ring_delivers_messages, .ours = DELIVERED)
{
	observe(fill_ring_and_finalize);
}
