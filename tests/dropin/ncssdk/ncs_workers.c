/*
 * Services that fork workers and go into the background. A lock ends with the process that has taken it.
 * Usage: ncs_workers CASE
 */
#include "ncs_common.h"
#include "resources.h"

#include <signal.h>
#include <sys/socket.h>

/* Only the test's first process has the writing end, so workers live exactly as long as the test. */
static int lifeline[2];

static void fork_worker(void)
{
	char byte;

	if (fork() == 0) {
		_exit(read(lifeline[0], &byte, 1) != 0);
	}
}

static void register_and_lock(void)
{
	first = registered(ignore);
	if (NCS_Lock(first, key, 3) != NCS_SUCCESS) {
		_exit(1);
	}
}

/* Runs a service that takes the lock and dies. Hangs if the service's workers keep it in the group. */
static void take_over_from(void (*service)(void))
{
	pid_t child = pipe(lifeline) == 0 ? fork() : -1;
	int status = -1;

	if (child == 0) {
		close(lifeline[1]);
		service();
		_exit(0);
	}
	waitpid(child, &status, 0);
	register_and_lock();
	printf("service %d, taken over\n", status);
}

#define TAKEN_OVER "service 0, taken over\n"

static void fork_after_lock(void)
{
	register_and_lock();
	fork_worker();
}

TEST(worker_keeps_no_lock, .ours = TAKEN_OVER)
{
	take_over_from(fork_after_lock);
}

static void fork_here(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
	(void)handle, (void)epoch, (void)members, (void)failed, (void)master;
	fork_worker();
	sem_post(&begun);
}

static void fork_in_callback(void)
{
	register_and_lock();
	second = registered(fork_here);
	sem_wait(&begun);
}

TEST(worker_forked_in_callback_keeps_no_lock, .ours = TAKEN_OVER)
{
	take_over_from(fork_in_callback);
}

static void *lock_in_thread(void *unused)
{
	announce_myself();
	register_and_lock();
	return unused;
}

static bool forks_at_each_socket;

/* Stands for another thread that forks at the worst moment: before the library knows its new socket. */
int socket(int domain, int type, int protocol)
{
	static int count;
	int fd = (int)syscall(SYS_socket, domain, type, protocol);

	/* The library may replace that socket, and must get through then. */
	if (forks_at_each_socket && count++ % 2 == 0) {
		fork_worker();
	}
	return fd;
}

static void fork_at_each_socket(void)
{
	forks_at_each_socket = true;
	register_and_lock();
}

TEST(workers_forked_during_register_keep_no_lock, .ours = TAKEN_OVER)
{
	take_over_from(fork_at_each_socket);
}

static void fork_while_daemon_is_stopped(void)
{
	pthread_t thread;

	daemon_order("stop");
	thread = started(lock_in_thread, NULL);
	wait_until_it_sleeps();
	fork_worker();
	daemon_order("continue");
	pthread_join(thread, NULL);
}

TEST(fork_does_not_wait_for_stopped_daemon, .ours = TAKEN_OVER)
{
	take_over_from(fork_while_daemon_is_stopped);
}

/* As a fork handler does that waits for a mutex under which another thread registers. */
static void wait_for_registration(void)
{
	pthread_join(started(lock_in_thread, NULL), NULL);
}

static void fork_around_first_registration(void)
{
	pthread_atfork(wait_for_registration, NULL, NULL);
	fork_worker();
}

TEST(fork_that_began_before_first_call_keeps_no_lock, .ours = TAKEN_OVER)
{
	take_over_from(fork_around_first_registration);
}

TEST(daemon_registers_again_and_gets_its_lock, .ours = "locked in the background\n")
{
	int done[2];
	char byte;

	if (pipe(done) == 0 && fork() == 0) {
		register_and_lock();
		if (daemon(1, 1) == 0) {
			alarm(time_limit());
			register_and_lock();
			puts("locked in the background");
		}
		_exit(0);
	}
	close(done[1]);
	exit(read(done[0], &byte, 1) != 0);
}

/* Fills the free descriptors with sockets, and returns how many of all descriptors a child lacks. */
static int closed_in_child(void)
{
	int pair[2], before, status;

	for (int i = 0; i < 20; i++) {
		socketpair(AF_UNIX, SOCK_STREAM, 0, pair);
	}
	before = descriptors();
	if (fork() == 0) {
		_exit(before - descriptors());
	}
	wait(&status);
	return WEXITSTATUS(status);
}

TEST(child_closes_no_reused_descriptor, .ours = "rings 0, grandchild 0\nafter deregistering 0\n")
{
	first = registered(ignore);
	if (fork() == 0) {
		printf("rings %d", resources_held().rings);
		printf(", grandchild %d\n", closed_in_child());
		_exit(0);
	}
	wait(NULL);
	NCS_Deregister(first);
	at_rest(1);
	printf("after deregistering %d\n", closed_in_child());
}

int main(int count, char *arguments[])
{
	return run_ncs_test(count, arguments);
}
