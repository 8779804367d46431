/*
 * The driver for libncssdk. It registers, joins a group of libcpg and tracks quorum. Then it reads commands, and answers
 * each with lines "KIND NANOSECONDS" and a line "end".
 *
 * lock N       locks and unlocks N times
 * messages N   N times, sends two messages and waits for the delivery of each
 * hold N       takes N locks and keeps them
 * contend N    locks and unlocks N times, and prints the moments of each turn
 * crowd N      forks N processes that register at once, and prints the time until all are admitted
 * watch N      locks and unlocks every N ms until the next command, and prints the longest time
 * members N    waits until both callbacks have reported N nodes, and prints the delay between them
 */
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <ncssdk.h>

enum { MESSAGE_BYTES = 64, RETRY_US = 1000, COMMAND_LIMIT_S = 300 };

/* The number of nodes that a callback has reported, and since when. */
struct report {
	long nodes;
	int64_t since;
};

static const char key[] = "measured";
static NCS_HANDLE registration;
static cpg_handle_t group;
static quorum_handle_t quorum;
static long delivered;
static struct report quorum_report, epoch_report;
static pthread_mutex_t reports = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t reported = PTHREAD_COND_INITIALIZER;

#define EXPECT(call, wanted) expect(#call, (long)(call), (wanted))

static void expect(const char *call, long result, long wanted)
{
	if (result != wanted) {
		fprintf(stderr, "%s returned %ld\n", call, result);
		exit(1);
	}
}

static int64_t now(void)
{
	struct timespec time;

	clock_gettime(CLOCK_MONOTONIC, &time);
	return (int64_t)time.tv_sec * 1000000000 + time.tv_nsec;
}

static void sample(const char *kind, int64_t nanoseconds)
{
	printf("%s %" PRId64 "\n", kind, nanoseconds);
}

static void record(struct report *report, long nodes)
{
	int64_t moment = now();

	pthread_mutex_lock(&reports);
	if (report->nodes != nodes) {
		*report = (struct report){nodes, moment};
	}
	pthread_cond_signal(&reported);
	pthread_mutex_unlock(&reports);
}

static void on_epoch(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
	(void)handle, (void)epoch, (void)failed, (void)master;
	if (members == 0) {
		fprintf(stderr, "the node has left the cluster; run the benchmark on an idle machine\n");
		_exit(1);
	}
	record(&epoch_report, __builtin_popcount(members));
}

static void on_quorum(quorum_handle_t handle, uint32_t quorate, uint64_t ring, uint32_t count, uint32_t *nodes)
{
	(void)handle, (void)quorate, (void)ring, (void)nodes;
	record(&quorum_report, count);
}

static void on_message(cpg_handle_t handle, const struct cpg_name *name, uint32_t node, uint32_t pid, void *message,
		       size_t len)
{
	(void)handle, (void)name, (void)node, (void)pid, (void)message, (void)len;
	delivered++;
}

static void *track_quorum(void *unused)
{
	EXPECT(quorum_dispatch(quorum, CS_DISPATCH_BLOCKING), CS_OK);
	return unused;
}

static void connect_all(void)
{
	cpg_callbacks_t group_callbacks = {on_message, NULL};
	quorum_callbacks_t quorum_callbacks = {on_quorum};
	struct cpg_name name = {5, "bench"};
	pthread_t thread;
	uint32_t type;

	EXPECT(NCS_Register("bench", on_epoch, &registration), NCS_SUCCESS);
	EXPECT(cpg_initialize(&group, &group_callbacks), CS_OK);
	EXPECT(cpg_join(group, &name), CS_OK);
	EXPECT(cpg_dispatch(group, CS_DISPATCH_ONE), CS_OK);
	EXPECT(quorum_initialize(&quorum, &quorum_callbacks, &type), CS_OK);
	EXPECT(quorum_trackstart(quorum, CS_TRACK_CHANGES), CS_OK);
	EXPECT(pthread_create(&thread, NULL, track_quorum, NULL), 0);
}

static void send_and_receive(void)
{
	static char message[MESSAGE_BYTES];
	struct iovec part = {message, sizeof(message)};
	long before = delivered;
	cs_error_t sending;

	while ((sending = cpg_mcast_joined(group, CPG_TYPE_AGREED, &part, 1)) == CS_ERR_TRY_AGAIN) {
		usleep(RETRY_US);
	}
	EXPECT(sending, CS_OK);
	while (delivered == before) {
		EXPECT(cpg_dispatch(group, CS_DISPATCH_ONE), CS_OK);
	}
}

static void measure_messages(long count)
{
	for (long i = 0; i < count; i++) {
		int64_t start = now();

		send_and_receive();
		send_and_receive();
		sample("messages", now() - start);
	}
}

static void measure_lock(long count)
{
	for (long i = 0; i < count; i++) {
		int64_t start = now();

		EXPECT(NCS_Lock(registration, key, sizeof(key)), NCS_SUCCESS);
		EXPECT(NCS_UnLock(registration, key, sizeof(key)), NCS_SUCCESS);
		sample("lock", now() - start);
	}
}

static void hold(long count)
{
	for (long i = 0; i < count; i++) {
		EXPECT(NCS_Lock(registration, &i, sizeof(i)), NCS_SUCCESS);
	}
}

static void contend(long count)
{
	for (long i = 0; i < count; i++) {
		int64_t requested = now();

		EXPECT(NCS_Lock(registration, key, sizeof(key)), NCS_SUCCESS);
		int64_t granted = now();

		EXPECT(NCS_UnLock(registration, key, sizeof(key)), NCS_SUCCESS);
		sample("requested", requested);
		sample("granted", granted);
	}
}

static void register_crowd(long count)
{
	int64_t start = now();
	int admitted[2], end[2];
	char byte = 0;

	EXPECT(pipe(admitted) | pipe(end), 0);
	for (long i = 0; i < count; i++) {
		if (fork() == 0) {
			close(end[1]);
			EXPECT(NCS_Register("crowd", on_epoch, &registration), NCS_SUCCESS);
			_exit(write(admitted[1], &byte, 1) != 1 || read(end[0], &byte, 1) != 0);
		}
	}
	for (long i = 0; i < count; i++) {
		EXPECT(read(admitted[0], &byte, 1), 1);
	}
	sample("crowd", now() - start);
	close(admitted[0]), close(admitted[1]), close(end[0]), close(end[1]);
	while (wait(NULL) > 0) {
	}
}

static void watch_lock(long pause_ms)
{
	int64_t longest = 0;

	do {
		int64_t start = now();

		EXPECT(NCS_Lock(registration, key, sizeof(key)), NCS_SUCCESS);
		EXPECT(NCS_UnLock(registration, key, sizeof(key)), NCS_SUCCESS);
		int64_t took = now() - start;

		longest = took > longest ? took : longest;
	} while (poll(&(struct pollfd){STDIN_FILENO, POLLIN, 0}, 1, (int)pause_ms) == 0);
	sample("longest", longest);
}

static void await_members(long nodes)
{
	pthread_mutex_lock(&reports);
	while (quorum_report.nodes != nodes || epoch_report.nodes != nodes) {
		pthread_cond_wait(&reported, &reports);
	}
	sample("delay", epoch_report.since - quorum_report.since);
	pthread_mutex_unlock(&reports);
}

/* Receives the group's messages meanwhile, as libncssdk's thread does on every node. */
static void await_command(void)
{
	struct pollfd fds[] = {{STDIN_FILENO, POLLIN, 0}, {-1, POLLIN, 0}};

	EXPECT(cpg_fd_get(group, &fds[1].fd), CS_OK);
	while (poll(fds, 2, -1) > 0 && fds[0].revents == 0) {
		EXPECT(cpg_dispatch(group, CS_DISPATCH_ALL), CS_OK);
	}
}

int main(void)
{
	static const struct {
		const char *name;
		void (*run)(long);
	} commands[] = {{"lock", measure_lock}, {"messages", measure_messages}, {"hold", hold},
			{"contend", contend},   {"members", await_members},     {"crowd", register_crowd},
			{"watch", watch_lock}};
	char name[16];
	long number;

	connect_all();
	while (scanf("%15s %ld", name, &number) == 2) {
		alarm(COMMAND_LIMIT_S);
		for (size_t i = 0; i < sizeof(commands) / sizeof(*commands); i++) {
			if (strcmp(name, commands[i].name) == 0) {
				commands[i].run(number);
			}
		}
		alarm(0);
		printf("end\n");
		fflush(stdout);
		await_command();
	}
	return 0;
}
