/* Signals, and limits of descriptors, memory and /dev/shm. */
#include "resources.h"
#include "one_service.h"
#include "shared_memory.h"
#include "signals.h"

#include <fcntl.h>
#include <glob.h>
#include <sys/resource.h>

TEST(initialize_succeeds, .both = "CS_OK\n")
{
	votequorum_handle_t handle;

	printf("%s\n", cs_error_name(votequorum_initialize(&handle, &all_callbacks)));
}

TEST(initialize_interrupted_by_signals_succeeds,
     .original = "some failed, signals\n", .ours = "none failed, signals\n")
{
	int failed = 0;

	start_ticks();
	for (int i = 0; ticks <= 50 || (failed == 0 && i < rounds(3000)); i++) {
		votequorum_handle_t handle;

		/* On a busy machine, all connections together can take longer than the limit. */
		if (i < rounds(3000)) {
			alarm(time_limit());
		}
		if (votequorum_initialize(&handle, &all_callbacks) != CS_OK) {
			failed++;
			continue;
		}
		failed += !usable(handle);
		votequorum_finalize(handle);
	}
	fprintf(stderr, "failed: %d, signals: %d\n", failed, (int)ticks);
	printf("%s, %s\n", failed ? "some failed" : "none failed", ticks > 50 ? "signals" : "no signals");
}

/* Two events come with each trackstart; waiting for the second is interrupted many times. */
TEST(calls_interrupted_by_signals_succeed, .both = "none failed, signals\n")
{
	votequorum_handle_t handle;
	int failed = votequorum_initialize(&handle, NULL) != CS_OK;

	start_ticks();
	for (int i = 0; i < rounds(3000) || ticks < 300; i++) {
		failed += !usable(handle);
		if (i % 10 == 0) {
			failed += votequorum_trackstart(handle, 7, CS_TRACK_CURRENT) != CS_OK;
			failed += votequorum_dispatch(handle, CS_DISPATCH_ONE) != CS_OK;
			failed += votequorum_dispatch(handle, CS_DISPATCH_ONE) != CS_OK;
		}
	}
	fprintf(stderr, "signals: %d\n", (int)ticks);
	printf("%s, signals\n", failed ? "some failed" : "none failed");
}

/* A daemon that reads its signals from a signalfd has blocked even those that report faults. */
TEST(blocked_signals_stay_pending_during_call, .both = "usable 1\n")
{
	static const int signals[] = {SIGTERM, SIGTRAP, SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGSYS};
	sigset_t blocked;

	sigemptyset(&blocked);
	for (size_t i = 0; i < sizeof(signals) / sizeof(*signals); i++) {
		sigaddset(&blocked, signals[i]);
		sigprocmask(SIG_BLOCK, &blocked, NULL);
		raise(signals[i]);
	}
	printf("usable %d\n", usable(opened()));
}

TEST(initialize_without_descriptors_returns_library,
     .original = "CS_ERR_LIBRARY stdin closed, some lost, at last CS_ERR_LIBRARY\n",
     .ours = "CS_ERR_LIBRARY stdin open, none lost, at last CS_OK\n")
{
	struct rlimit limit = {0, 0};
	votequorum_handle_t handle;
	int open_before = 0, open_after = 0, last;
	cs_error_t result = CS_OK;

	/* With no descriptor left, with one left, and so on: every step of connecting fails once. */
	for (last = 3; last < 40 && fcntl(last, F_GETFD) == 0; last++) {
	}
	for (int spare = 0; spare < 12; spare++) {
		limit.rlim_cur = (rlim_t)(last + spare);
		limit.rlim_max = 4096;
		setrlimit(RLIMIT_NOFILE, &limit);
		open_before = descriptors();
		result = votequorum_initialize(&handle, &all_callbacks);
		if (result == CS_OK) {
			votequorum_finalize(handle);
		}
		open_after = descriptors();
		if (spare == 0) {
			printf("%s ", cs_error_name(result));
		}
		if (open_before != open_after || fcntl(0, F_GETFD) != 0) {
			break;
		}
	}
	printf("%s, %s, ", fcntl(0, F_GETFD) == 0 ? "stdin open" : "stdin closed",
	       open_before == open_after ? "none lost" : "some lost");
	printf("at last %s\n", cs_error_name(result));
}

/* With no page of address space left, with one left, and so on: every mapping fails once. */
TEST(initialize_without_address_space_returns_no_memory,
     .original = "some without memory, descriptors lost: some, at last CS_OK\n",
     .ours = "some without memory, descriptors lost: none, at last CS_OK\n")
{
	struct rlimit limit = {0, RLIM_INFINITY};
	votequorum_handle_t handle = opened();
	int lost = 0, failed = 0;
	cs_error_t result = CS_OK;

	/* What is made once is made. */
	votequorum_finalize(handle);
	/* Page by page for the small allocations, then in steps for the rings. */
	for (unsigned long spare = 0; spare < 16384; spare += spare < 512 ? 4 : 128) {
		int before = descriptors();

		limit.rlim_cur = address_space() + spare * 1024;
		setrlimit(RLIMIT_AS, &limit);
		result = votequorum_initialize(&handle, &all_callbacks);
		limit.rlim_cur = RLIM_INFINITY;
		setrlimit(RLIMIT_AS, &limit);
		if (result == CS_OK) {
			result = usable(handle) ? CS_OK : CS_ERR_LIBRARY;
			votequorum_finalize(handle);
		} else if (result == CS_ERR_NO_MEMORY) {
			failed++;
		} else {
			printf("with %lu KiB: %s\n", spare, cs_error_name(result));
		}
		lost += descriptors() - before;
	}
	printf("%s without memory, descriptors lost: %s, at last %s\n", failed > 2 ? "some" : "none",
	       lost > 0 ? "some" : "none", cs_error_name(result));
	fprintf(stderr, "descriptors lost: %d\n", lost);
}

/* A program that may not write to files, on pain of SIGXFSZ. */
TEST(initialize_with_file_size_limit_0_succeeds,
     .ours = "initialize CS_OK, usable 1, descriptors lost 0\n")
{
	struct rlimit usual, none;
	votequorum_handle_t handle;
	int lost = -descriptors(), works = 0;
	cs_error_t result;

	getrlimit(RLIMIT_FSIZE, &usual);
	none = usual;
	none.rlim_cur = 0;
	setrlimit(RLIMIT_FSIZE, &none);
	result = votequorum_initialize(&handle, &all_callbacks);
	if (result == CS_OK) {
		works = usable(handle);
		votequorum_finalize(handle);
	}
	/* What is printed may be a file. */
	setrlimit(RLIMIT_FSIZE, &usual);
	printf("initialize %s, usable %d, descriptors lost %d\n", cs_error_name(result), works, lost + descriptors());
}

/* What a program is given that is executed by one with a connection. */
TEST(executed_program_inherits_no_descriptor, .both = "executed 1, sockets 0\n")
{
	char line[256];
	int sockets = 0;
	FILE *list;

	opened();
	list = popen("ls -l /proc/self/fd /proc/self/maps", "r");
	while (list != NULL && fgets(line, sizeof(line), list) != NULL) {
		sockets += strstr(line, "socket:") != NULL || strstr(line, "/qb-") != NULL;
	}
	printf("executed %d, sockets %d\n", list != NULL && pclose(list) == 0, sockets);
}

/* Two processes that have both made none. */
TEST(handles_are_not_predictable, .original = "predictable\n", .ours = "random\n")
{
	votequorum_handle_t handle, other;
	int ends[2];
	pid_t child;

	if (pipe(ends) != 0 || (child = fork()) < 0) {
		exit(2);
	}
	handle = opened();
	if (child == 0) {
		_exit(write(ends[1], &handle, sizeof(handle)) != sizeof(handle));
	}
	if (read(ends[0], &other, sizeof(other)) != sizeof(other)) {
		exit(2);
	}
	printf("%s\n", handle == other ? "predictable" : "random");
}

TEST(connection_uses_a_quarter_of_the_shared_memory, .original = "3120 KiB\n", .ours = "816 KiB\n")
{
	unsigned long before = shared_memory_used_at_rest();
	votequorum_handle_t handle = opened();

	printf("%lu KiB\n", shared_memory_used() - before);
	votequorum_finalize(handle);
}

/* Another process truncates the ring files by their names. */
TEST(truncated_ring_file_does_no_harm,
     .original = CRASHES, .ours = "directories 1, names 0, usable 1\n")
{
	votequorum_handle_t handle = opened();
	char pattern[80];
	glob_t found;

	snprintf(pattern, sizeof(pattern), "/dev/shm/qb-*-%d-*", (int)getpid());
	printf("directories %zu,", glob(pattern, 0, NULL, &found) == 0 ? found.gl_pathc : 0);
	snprintf(pattern, sizeof(pattern), "/dev/shm/qb-*-%d-*/qb-request-*-data", (int)getpid());
	printf(" names %zu,", glob(pattern, 0, NULL, &found) == 0 ? found.gl_pathc : 0);
	fflush(stdout);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		if (truncate(found.gl_pathv[i], 0) != 0) {
			printf("not cut\n");
			return;
		}
	}
	printf(" usable %d\n", usable(handle));
}

/* Only root has another way to a file without a name, as a root's daemon in corosync's place would
 * have that kept a descriptor: corosync keeps none. */
TEST(ring_file_truncated_by_root_raises_sigbus, .both = CRASHES)
{
	votequorum_handle_t handle = opened();
	FILE *maps = fopen("/proc/self/maps", "r");
	char line[512], path[256];
	unsigned long from, to;
	int cut = 0;

	while (fgets(line, sizeof(line), maps) != NULL) {
		if (strstr(line, "/qb-request-votequorum-data") == NULL || sscanf(line, "%lx-%lx", &from, &to) != 2) {
			continue;
		}
		snprintf(path, sizeof(path), "/proc/self/map_files/%lx-%lx", from, to);
		cut += truncate(path, 0) == 0;
	}
	fclose(maps);
	if (cut == 0) {
		printf("not cut\n");
		return;
	}
	printf("usable %d\n", usable(handle));
}

/* How often this process has mapped the data of rings. */
TEST(connection_maps_three_rings, .original = "data 6, usable 1\n", .ours = "data 3, usable 1\n")
{
	votequorum_handle_t handle = opened();
	FILE *maps = fopen("/proc/self/maps", "r");
	char line[512];
	int data = 0;

	while (fgets(line, sizeof(line), maps) != NULL) {
		data += strstr(line, "-votequorum-data") != NULL;
	}
	fclose(maps);
	printf("data %d, usable %d\n", data, usable(handle));
}

/* There is room in /dev/shm, which only this node sees, for the first of a connection's files. */
TEST(initialize_with_full_dev_shm_returns_no_space,
     .both = "initialize CS_ERR_NO_SPACE, then usable 1, nothing left over\n")
{
	unsigned long before = shared_memory_used_at_rest();
	votequorum_handle_t handle;
	unsigned long usual = shared_memory_in_all();

	if (resize_shared_memory(before + 24) != 0) {
		printf("not filled\n");
		return;
	}
	printf("initialize %s, then", cs_error_name(votequorum_initialize(&handle, &all_callbacks)));
	resize_shared_memory(usual);
	handle = opened();
	printf(" usable %d", usable(handle));
	votequorum_finalize(handle);
	/* The daemon removes the files when it notices the hangup. */
	while (shared_memory_used() > before) {
		usleep(1000);
	}
	printf(", nothing left over\n");
}

/* Takes /dev/shm away, or the right to write there, from this process alone. */
static void without_shared_memory(int read_only)
{
	votequorum_handle_t handle;
	int lost = -descriptors();

	if (!have_own_mounts() || !hide_shared_memory(read_only)) {
		printf("not taken away\n");
		return;
	}
	printf("initialize %s", cs_error_name(votequorum_initialize(&handle, &all_callbacks)));
	printf(", descriptors lost %d\n", lost + descriptors());
}

TEST(initialize_without_dev_shm_returns_not_exist,
     .both = "initialize CS_ERR_NOT_EXIST, descriptors lost 0\n")
{
	without_shared_memory(0);
}

TEST(initialize_with_read_only_dev_shm_returns_library,
     .both = "initialize CS_ERR_LIBRARY, descriptors lost 0\n")
{
	without_shared_memory(1);
}
