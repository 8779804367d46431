/* Children use the connection that they inherit, at the same time as their parent. */
#include "each_service.h"

#include <poll.h>
#include <spawn.h>

enum { ROUNDS = 200, CALLS = 2000 };

extern char **environ;

static service_t shared;

static int failures(int calls)
{
	int failed = 0;

	for (int i = 0; i < calls; i++) {
		failed += service_call(shared) != SERVICE_OK;
	}
	return failed;
}

static pid_t forked(void (*body)(void))
{
	pid_t child;

	fflush(stdout);
	child = fork();
	if (child == 0) {
		alarm(time_limit());
		body();
		_exit(99);
	}
	return child;
}

static bool succeeded(pid_t child)
{
	int status;

	waitpid(child, &status, 0);
	return exited_with(status, 0);
}

static void call_then_close(void)
{
	_exit(failures(CALLS) != 0 || service_close(shared) != SERVICE_OK);
}

/* As daemon(3) does, and programs that fork twice. */
static void go_into_background(int result)
{
	char failed;

	shared = opened();
	if (fork() != 0) {
		_exit(0);
	}
	setsid();
	if (fork() != 0) {
		_exit(0);
	}
	usleep(20000);
	failed = failures(10) != 0 || service_track(shared) != SERVICE_OK ||
		 service_dispatch(shared) != SERVICE_OK || service_close(shared) != SERVICE_OK;
	_exit(write(result, &failed, 1) != 1);
}

TEST(connection_survives_going_into_background)
{
	int result[2];
	char failed = 1;

	if (pipe(result) == 0 && fork() == 0) {
		go_into_background(result[1]);
	}
	close(result[1]);
	check(read(result[0], &failed, 1) == 1 && failed == 0, "calls of the daemon");
}

static void close_and_exit(void)
{
	_exit(service_close(shared) != SERVICE_OK);
}

static void start_worker_in_background(int result)
{
	pid_t parent = getpid();
	char works;

	shared = opened();
	if (fork() != 0) {
		_exit(0);
	}
	while (getppid() == parent) {
		usleep(1000);
	}
	works = succeeded(forked(close_and_exit)) && failures(10) == 0;
	_exit(write(result, &works, 1) != 1);
}

TEST(finalize_in_forked_worker_leaves_daemon_connected)
{
	int result[2];
	char works = 0;

	if (pipe(result) == 0 && fork() == 0) {
		start_worker_in_background(result[1]);
	}
	close(result[1]);
	check(read(result[0], &works, 1) == 1 && works, "calls of the daemon");
}

TEST(parent_and_child_call_at_once)
{
	pid_t child;

	limit_time();
	shared = opened();
	child = forked(call_then_close);
	check(failures(CALLS) == 0, "calls of the parent");
	check(succeeded(child), "calls of the child");
	check_usable(shared);
}

TEST(many_children_call_at_once)
{
	pid_t children[8];
	int failed = 0;

	limit_time();
	shared = opened();
	for (int i = 0; i < 8; i++) {
		children[i] = forked(call_then_close);
	}
	for (int i = 0; i < 8; i++) {
		failed += !succeeded(children[i]);
	}
	check(failed == 0, "calls of the children");
	check_usable(shared);
}

static void *poll_for_ever(void *thread_id)
{
	struct pollfd wait = {service_fd(shared), POLLIN, 0};

	*(volatile int *)thread_id = gettid();
	poll(&wait, 1, -1);
	return NULL;
}

static void disconnect_while_thread_polls(void)
{
	volatile int thread_id = 0;
	pthread_t poller = thread(poll_for_ever, (void *)&thread_id);

	wait_asleep(&thread_id);
	service_close(shared);
	pthread_join(poller, NULL);
}

static void execute(void)
{
	execl("/bin/sleep", "sleep", "9", (char *)NULL);
}

TEST(disconnect_after_fork_wakes_poll)
{
	pid_t child;

	limit_time();
	shared = opened();
	child = forked(execute);
	disconnect_while_thread_polls();
	kill(child, SIGKILL);
	waitpid(child, NULL, 0);
	check(true, "poll returned");
}

static void disconnect_in_background(int result)
{
	pid_t parent = getpid();

	shared = opened();
	if (fork() != 0) {
		_exit(0);
	}
	while (getppid() == parent) {
		usleep(1000);
	}
	disconnect_while_thread_polls();
	_exit(write(result, "", 1) != 1);
}

TEST(disconnect_in_background_wakes_poll)
{
	int result[2];
	char byte;
	pid_t parent;

	limit_time();
	if (pipe(result) == 0 && (parent = fork()) >= 0) {
		if (parent == 0) {
			disconnect_in_background(result[1]);
		}
		close(result[1]);
		/* The parent has ended, but stays a zombie. */
		check(read(result[0], &byte, 1) == 1, "poll returned");
		waitpid(parent, NULL, 0);
	}
}

static void call_for_ever(void)
{
	for (;;) {
		service_track(shared);
		service_dispatch(shared);
		service_call(shared);
	}
}

static void wait_at_random(int round)
{
	usleep(500 + round * 37 % 1000);
}

TEST(child_is_killed_at_random_moments)
{
	int failed = 0;

	limit_time();
	shared = opened();
	for (int i = 0; i < rounds(ROUNDS); i++) {
		pid_t child = forked(call_for_ever);

		wait_at_random(i);
		failed += failures(3);
		kill(child, SIGKILL);
		failed += failures(3);
		waitpid(child, NULL, 0);
	}
	check(failed == 0, "calls of the parent");
	check_usable(shared);
}

/* Tells that it is ready, calls until its parent has been killed and some more, and tells the outcome. */
static void outlive_parent(pid_t parent, int result)
{
	char failed = write(result, "r", 1) != 1;

	while (getppid() == parent) {
		failed |= failures(1) != 0;
	}
	failed |= failures(10) != 0 || service_close(shared) != SERVICE_OK;
	_exit(write(result, &failed, 1) != 1);
}

TEST(parent_is_killed_at_random_moments)
{
	int failed = 0;

	limit_time();
	for (int i = 0; i < rounds(ROUNDS / 4); i++) {
		int result[2];
		char outcome = 1;
		pid_t parent;

		if (pipe(result) != 0 || (parent = fork()) == 0) {
			alarm(time_limit());
			shared = opened();
			parent = getpid();
			if (fork() == 0) {
				alarm(time_limit());
				outlive_parent(parent, result[1]);
			}
			call_for_ever();
		}
		close(result[1]);
		failed += read(result[0], &outcome, 1) != 1;
		wait_at_random(i);
		kill(parent, SIGKILL);
		waitpid(parent, NULL, 0);
		failed += read(result[0], &outcome, 1) != 1 || outcome != 0;
		close(result[0]);
	}
	check(failed == 0, "calls of the children");
}

static volatile bool stop;

static void *call_until_stopped(void *unused)
{
	(void)unused;
	while (!stop) {
		service_call(shared);
	}
	return NULL;
}

TEST(child_of_threaded_process_calls)
{
	pthread_t threads[3];
	int failed = 0;

	limit_time();
	shared = opened();
	for (int i = 0; i < 3; i++) {
		threads[i] = thread(call_until_stopped, NULL);
	}
	for (int i = 0; i < rounds(ROUNDS); i++) {
		pid_t child = fork();

		if (child == 0) {
			alarm(time_limit());
			_exit(failures(20) != 0 || service_close(shared) != SERVICE_OK);
		}
		failed += !succeeded(child);
	}
	stop = true;
	for (int i = 0; i < 3; i++) {
		pthread_join(threads[i], NULL);
	}
	check(failed == 0, "calls of the children");
	check_usable(shared);
}

static char *arguments[] = {"true", NULL};

static pid_t vforked(void)
{
	pid_t child = vfork();

	if (child == 0) {
		execvp("true", arguments);
		_exit(1);
	}
	return child;
}

TEST(programs_started_during_use)
{
	int failed = 0;

	limit_time();
	shared = opened();
	for (int i = 0; i < 20; i++) {
		pid_t child;

		failed += posix_spawnp(&child, "true", NULL, NULL, arguments, environ) != 0 ||
			  !succeeded(child) || failures(1) != 0;
		failed += !succeeded(vforked()) || failures(1) != 0;
	}
	check(failed == 0, "programs and calls");
	check_result(service_close(shared), "disconnect");
}
