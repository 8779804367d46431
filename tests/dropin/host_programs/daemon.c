/* corosync is stopped and killed, by commands to the harness. */
#include "one_service.h"
#include "filters.h"

#include <glob.h>
#include <signal.h>

static void timed(const char *what, cs_error_t result, int64_t since)
{
	fprintf(stderr, "%s: %" PRId64 " ms\n", what, now_ms() - since);
	printf("%s %s\n", what, cs_error_name(result));
}

TEST(stopped_daemon_returns_timeout,
     .original = HANGS,
     .ours = "getinfo CS_ERR_TIMEOUT\n"
	     "getinfo again CS_ERR_TIMEOUT\n"
	     "initialize CS_ERR_TIMEOUT\n"
	     "trackstop CS_ERR_NOT_EXIST\n"
	     "getinfo CS_OK node 1\n"
	     "getinfo of unknown node CS_ERR_NOT_EXIST\n"
	     "finalize CS_OK\n")
{
	votequorum_handle_t handle, fresh;
	struct votequorum_info info;
	unsigned node;
	int64_t since;

	setenv("QUORATE_TIMEOUT_MS", "200", 1);
	handle = opened();
	daemon_order("stop");
	since = now_ms();
	timed("getinfo", info_of(handle, 0, &node), since);
	since = now_ms();
	timed("getinfo again", info_of(handle, 99, &node), since);
	since = now_ms();
	timed("initialize", votequorum_initialize(&fresh, NULL), since);
	daemon_order("continue");
	/* Answers to the calls that gave up are on their way; none may be taken for this one's. */
	printf("trackstop %s\n", cs_error_name(REPEATED(votequorum_trackstop(handle))));
	memset(&info, 0, sizeof(info));
	printf("getinfo %s", cs_error_name(REPEATED(votequorum_getinfo(handle, 0, &info))));
	printf(" node %u\n", info.node_id);
	printf("getinfo of unknown node %s\n", cs_error_name(REPEATED(info_of(handle, 99, &node))));
	printf("finalize %s\n", cs_error_name(votequorum_finalize(handle)));
}

/* The harness stops the daemon, so that the call is in flight, and kills it then. */
TEST(daemon_killed_during_call_returns_library, .both = "getinfo CS_ERR_LIBRARY\nfinalize CS_OK\n")
{
	pthread_t thread;
	void *result;
	int64_t since;

	shared = opened();
	daemon_order("stop");
	pthread_create(&thread, NULL, ask_once, NULL);
	wait_asleep(&entered);
	daemon_order("kill");
	since = now_ms();
	pthread_join(thread, &result);
	timed("getinfo", (cs_error_t)(intptr_t)result, since);
	printf("finalize %s\n", cs_error_name(votequorum_finalize(shared)));
}

TEST(daemon_killed_during_dispatch_returns_library,
     .both = "dispatch CS_ERR_LIBRARY\n"
	     "poll 1 hangup 1\n"
	     "getinfo 0 dispatch CS_ERR_LIBRARY finalize CS_OK\n")
{
	pthread_t thread;
	void *result;
	int64_t since;
	int fd;
	struct pollfd ready = {.events = POLLIN};

	shared = opened();
	votequorum_fd_get(shared, &fd);
	pthread_create(&thread, NULL, dispatch_blocking, NULL);
	wait_asleep(&entered);
	daemon_order("kill");
	since = now_ms();
	pthread_join(thread, &result);
	timed("dispatch", (cs_error_t)(intptr_t)result, since);
	ready.fd = fd;
	printf("poll %d", poll(&ready, 1, 0));
	printf(" hangup %d\n", (ready.revents & POLLHUP) != 0);
	printf("getinfo %d", usable(shared));
	printf(" dispatch %s", cs_error_name(votequorum_dispatch(shared, CS_DISPATCH_ALL)));
	printf(" finalize %s\n", cs_error_name(votequorum_finalize(shared)));
}

/* SIGPIPE has its default action here, which ends a process that writes to a dead socket. */
TEST(daemon_killed_raises_no_sigpipe, .both = "getinfo CS_ERR_LIBRARY\n")
{
	votequorum_handle_t handle = opened();
	unsigned node;

	signal(SIGPIPE, SIG_DFL);
	daemon_order("kill");
	printf("getinfo %s\n", cs_error_name(info_of(handle, 0, &node)));
}

TEST(daemon_killed_with_queued_events_delivers_them,
     .original = "CS_OK\ndispatch CS_ERR_LIBRARY\nagain CS_ERR_LIBRARY\n",
     .ours = "CS_OK\n"
	     "  event nodes context=0 ring=1.+0 nodes=1\n"
	     "  event quorum context=0 quorate=1 nodes=1:1\n"
	     "dispatch CS_ERR_LIBRARY\n"
	     "again CS_ERR_LIBRARY\n")
{
	votequorum_handle_t handle = opened();

	printf("%s\n", cs_error_name(votequorum_trackstart(handle, 0, CS_TRACK_CURRENT)));
	daemon_order("kill");
	printf("dispatch %s\n", cs_error_name(votequorum_dispatch(handle, CS_DISPATCH_ALL)));
	printf("again %s\n", cs_error_name(votequorum_dispatch(handle, CS_DISPATCH_ALL)));
}

/* The directory of a connection is named after the daemon, the client and a descriptor. */
TEST(daemon_killed_leaves_no_files,
     .original = "finalize CS_OK directories 1 then 1\n",
     .ours = "finalize CS_OK directories 1 then 0\n")
{
	votequorum_handle_t handle = opened();
	char pattern[64];
	glob_t found;
	size_t before;

	snprintf(pattern, sizeof(pattern), "/dev/shm/qb-*-%d-*", (int)getpid());
	glob(pattern, 0, NULL, &found);
	before = found.gl_pathc;
	globfree(&found);
	daemon_order("kill");
	printf("finalize %s", cs_error_name(votequorum_finalize(handle)));
	glob(pattern, 0, NULL, &found);
	printf(" directories %zu then %zu\n", before, found.gl_pathc);
	globfree(&found);
}

static size_t own_files(void)
{
	char pattern[64];
	glob_t found = {0};
	size_t count;

	snprintf(pattern, sizeof(pattern), "/dev/shm/qb-*-%d-*-*/*", (int)getpid());
	glob(pattern, 0, NULL, &found);
	count = found.gl_pathc;
	globfree(&found);
	return count;
}

TEST(daemon_killed_leaves_no_files_under_seccomp, .both = "6 files\nfinalize CS_OK files 0\n")
{
	votequorum_handle_t handle;

	forbid(SYS_statx);
#ifdef SYS_unlink
	forbid(SYS_unlink);
	forbid(SYS_rmdir);
#endif
	handle = opened();
	printf("%zu files\n", own_files());
	daemon_order("kill");
	votequorum_dispatch(handle, CS_DISPATCH_BLOCKING);
	printf("finalize %s", cs_error_name(votequorum_finalize(handle)));
	printf(" files %zu\n", own_files());
}
