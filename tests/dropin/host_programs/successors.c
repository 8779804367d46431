/*
 * Which of the processes that share a connection ends it: one whose ancestors have all ended, and
 * no other. A process lives as long as its main thread or the thread that has forked.
 */
#include "one_service.h"
#include "filters.h"

#include <poll.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/wait.h>

static int may_finalize[2];
static pid_t worker;

static void *fork_worker(void *unused)
{
	char byte;

	fflush(NULL);
	if (pipe(may_finalize) != 0 || (worker = fork()) == 0) {
		_exit(read(may_finalize[0], &byte, 1) != 1 || votequorum_finalize(shared) != CS_OK);
	}
	return unused;
}

static void *finalize_in_worker(void *unused)
{
	int status = -1;

	if (write(may_finalize[1], "", 1) == 1) {
		waitpid(worker, &status, 0);
	}
	printf("worker %d usable %d\n", status, usable(shared));
	exit(0);
	return unused;
}

static pthread_t main_thread;
static void *(*successor)(void *);

static void *outlive_main(void *unused)
{
	pthread_join(main_thread, NULL);
	/* The kernel lets a thread be joined slightly before it has ended. */
	usleep(20000);
	return successor(unused);
}

static void end_main_before(void *(*body)(void *))
{
	pthread_t thread;

	main_thread = pthread_self();
	successor = body;
	pthread_create(&thread, NULL, outlive_main, NULL);
	pthread_exit(NULL);
}

static void *fork_and_finalize(void *unused)
{
	return finalize_in_worker(fork_worker(unused));
}

TEST(worker_forked_after_main_has_ended_leaves_parent_usable, .ours = "worker 0 usable 1\n")
{
	shared = opened();
	end_main_before(fork_and_finalize);
}

TEST(worker_of_main_thread_succeeds_parent_without_main, .both = "worker 0 usable 0\n")
{
	shared = opened();
	fork_worker(NULL);
	end_main_before(finalize_in_worker);
}

TEST(worker_of_ended_thread_succeeds_parent_without_main, .both = "worker 0 usable 0\n")
{
	pthread_t thread;

	shared = opened();
	pthread_create(&thread, NULL, fork_worker, NULL);
	pthread_join(thread, NULL);
	end_main_before(finalize_in_worker);
}

/* Goes into the background, confines itself, and finalizes while it has a copy of the descriptor. */
static void finalize_in_background(void)
{
	struct pollfd copy = {.events = POLLIN};
	pid_t parent = getpid();

	shared = opened();
	if (fork() != 0) {
		_exit(0);
	}
	while (getppid() == parent) {
		usleep(1000);
	}
	votequorum_fd_get(shared, &copy.fd);
	copy.fd = dup(copy.fd);
	forbid(SYS_openat);
	forbid(SYS_pidfd_open);
	forbid(SYS_kill);
	forbid(SYS_getppid);
	forbid(SYS_getpid);
	printf("finalize %s", cs_error_name(votequorum_finalize(shared)));
	printf(" connection ended %d\n", poll(&copy, 1, 0));
	exit(0);
}

TEST_PART(finalize_in_background_without_proc)
{
	if (unshare(CLONE_NEWNS) != 0 || mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0 ||
	    mount("tmpfs", "/proc", "tmpfs", 0, NULL) != 0) {
		exit(2);
	}
	finalize_in_background();
}

/* The library learns the id of a forked process from its fork handler, so this one is executed. */
TEST(finalize_in_background_works_without_proc, .both = "finalize CS_OK connection ended 1\n")
{
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	if (fork() == 0) {
		execl("/proc/self/exe", "successors", "finalize_in_background_without_proc", NULL);
	}
	while (wait(NULL) > 0) {
	}
}

TEST(finalize_in_background_works_under_late_filter, .both = "finalize CS_OK connection ended 1\n")
{
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	fflush(NULL);
	if (fork() == 0) {
		finalize_in_background();
	}
	while (wait(NULL) > 0) {
	}
}
