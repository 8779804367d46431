/*
 * The library's threads leave the program's signals alone, and survive failing system calls.
 * Usage: ncs_guest CASE
 */
#include "ncs_common.h"
#include "filters.h"
#include "resources.h"

#include <errno.h>
#include <glob.h>
#include <signal.h>
#include <sys/socket.h>

static sigset_t block(int signal)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, signal);
	sigprocmask(SIG_BLOCK, &set, NULL);
	return set;
}

static void print_mask(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
	sigset_t mask;

	(void)handle, (void)epoch, (void)members, (void)failed, (void)master;
	pthread_sigmask(SIG_BLOCK, NULL, &mask);
	printf("callback blocks USR1 %d TERM %d\n", sigismember(&mask, SIGUSR1), sigismember(&mask, SIGTERM));
	sem_post(&begun);
}

static void run_one_callback(void)
{
	second = registered(print_mask);
	sem_wait(&begun);
	NCS_Deregister(second);
}

TEST(idle_threads_take_no_signal,
     .ours = "callback blocks USR1 1 TERM 0\nsigwait 15\ncallback blocks USR1 1 TERM 0\n")
{
	sigset_t term;
	int number = 0;

	block(SIGUSR1);
	first = registered(ignore);
	run_one_callback();
	term = block(SIGTERM);
	kill(getpid(), SIGTERM);
	sigwait(&term, &number);
	printf("sigwait %d\n", number);
	NCS_Deregister(first);
	run_one_callback();
}

static void exit_at_signal(int number)
{
	dprintf(STDOUT_FILENO, "handler %d\n", number);
	_exit(0);
}

static void *register_and_end(void *unused)
{
	first = registered(ignore);
	return unused;
}

/* Sends SIGTERM once the main thread has ended, and leaves it to the library unless it `awaits` it. */
static int awaits;

static void *terminate_after(void *main_thread)
{
	sigset_t term = block(SIGTERM);
	int number = 0;

	pthread_join((pthread_t)main_thread, NULL);
	kill(getpid(), SIGTERM);
	if (awaits) {
		usleep(100000);
		sigwait(&term, &number);
		printf("sigwait %d\n", number);
		exit(0);
	}
	return NULL;
}

static void end_main_thread(void)
{
	pthread_t thread;

	signal(SIGTERM, exit_at_signal);
	pthread_create(&thread, NULL, terminate_after, (void *)pthread_self());
	pthread_exit(NULL);
}

TEST(signal_arrives_after_main_thread_has_ended, .ours = "handler 15\n")
{
	first = registered(ignore);
	end_main_thread();
}

TEST(signal_arrives_after_registering_thread_has_ended, .ours = "handler 15\n")
{
	pthread_t thread;

	pthread_create(&thread, NULL, register_and_end, NULL);
	pthread_join(thread, NULL);
	end_main_thread();
}

TEST(sigwait_works_after_main_thread_has_ended, .ours = "callback blocks USR1 0 TERM 0\nsigwait 15\n")
{
	first = registered(ignore);
	run_one_callback();
	block(SIGTERM);
	awaits = 1;
	end_main_thread();
}

/* glibc changes the user by a signal to every thread, and waits for all. */
TEST(idle_threads_let_setuid_return, .ours = "callback blocks USR1 0 TERM 0\nsetuid 0\n")
{
	first = registered(ignore);
	run_one_callback();
	printf("setuid %d\n", setuid(getuid()));
}

TEST(last_deregister_returns_while_daemon_is_stopped, .ours = "NCS_SUCCESS\nNCS_SUCCESS\n")
{
	first = registered(ignore);
	daemon_order("stop");
	puts(ncs_return_name(NCS_Deregister(first)));
	daemon_order("continue");
	puts(ncs_return_name(NCS_Lock(registered(ignore), key, 3)));
}

static void post_at_eviction(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
	(void)handle, (void)epoch, (void)failed, (void)master;
	if (members == 0) {
		sem_post(&begun);
	}
}

TEST(killed_daemon_leaves_no_files_under_seccomp, .ours = "all files\n0 files\n")
{
	char pattern[64];
	glob_t before = {0}, after = {0};

	snprintf(pattern, sizeof(pattern), "/dev/shm/qb-*-%d-*-*/*", (int)getpid());
	forbid(SYS_acct);
	first = registered(post_at_eviction);
	glob(pattern, 0, NULL, &before);
	daemon_order("kill");
	sem_wait(&begun);
	NCS_Deregister(first);
	at_rest(1);
	glob(pattern, 0, NULL, &after);
	/* Four connections have six files each. Host names and udpu each add a connection. */
	printf("%s files\n%zu files\n", before.gl_pathc >= 24 ? "all" : "few", after.gl_pathc);
}

/* The number of connections that find corosync's backlog full. */
static atomic_int full_backlogs;

int connect(int fd, __CONST_SOCKADDR_ARG address, socklen_t len)
{
	if (full_backlogs-- > 0) {
		errno = EAGAIN;
		return -1;
	}
	return (int)syscall(SYS_connect, fd, address.__sockaddr__, len);
}

TEST(register_waits_while_backlog_is_full, .ours = "NCS_SUCCESS\n")
{
	full_backlogs = 3;
	puts(ncs_return_name(NCS_Register("guest", ignore, &first)));
}

/* The number of calls of each function until one fails. */
static atomic_int polls = -1, sends = -1;

int poll(struct pollfd *fds, nfds_t count, int timeout)
{
	struct timespec limit = {timeout / 1000, timeout % 1000 * 1000000};

	if (polls-- == 0) {
		errno = ENOMEM;
		return -1;
	}
	return ppoll(fds, count, timeout < 0 ? NULL : &limit, NULL);
}

ssize_t send(int fd, const void *bytes, size_t size, int flags)
{
	if (sends-- == 0) {
		errno = ENOMEM;
		return -1;
	}
	return sendto(fd, bytes, size, flags, NULL, 0);
}

static bool use_lock(void)
{
	bool works = NCS_Register("guest", ignore, &first) == NCS_SUCCESS &&
		     NCS_Lock(first, key, 3) == NCS_SUCCESS && NCS_UnLock(first, key, 3) == NCS_SUCCESS;

	NCS_Deregister(first);
	at_rest(1);
	return works;
}

static void fail_each_call(atomic_int *countdown)
{
	int calls = 0;

	do {
		*countdown = calls++;
		use_lock();
	} while (*countdown < 0);
	*countdown = -1;
	printf("failures %d, usable %d\n", calls > 10, use_lock());
}

TEST(failed_poll_makes_no_call_hang, .ours = "failures 1, usable 1\n")
{
	fail_each_call(&polls);
}

TEST(failed_send_makes_no_call_hang, .ours = "failures 1, usable 1\n")
{
	fail_each_call(&sends);
}

int main(int count, char *arguments[])
{
	return run_ncs_test(count, arguments);
}
