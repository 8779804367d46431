/*
 * Test programs for quorate.h; the argument selects one.
 */
#include <errno.h>
#include <pthread.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <sys/wait.h>

#include <quorate.h>

#include "common.h"

#define MUST(call)                                                                                 \
	do {                                                                                       \
		if ((call) != 0) {                                                                 \
			printf("%s:%d: %s\n", #call, __LINE__, quorate_error_text());              \
			exit(1);                                                                   \
		}                                                                                  \
	} while (0)

static quorate_t *start_three(void)
{
	quorate_t *cluster = quorate_start(3);

	if (cluster == NULL) {
		printf("%s\n", quorate_error_text());
		exit(1);
	}
	return cluster;
}

static void settle(quorate_t *cluster, votequorum_handle_t handle)
{
	MUST(quorate_wait_idle(cluster, 60000));
	printf("dispatch %s\n", cs_error_name(votequorum_dispatch(handle, CS_DISPATCH_ALL)));
}

/* Compares quorate_get_node with votequorum_getinfo on the node. */
static void compare(quorate_t *cluster, votequorum_handle_t handle, uint32_t node)
{
	struct votequorum_info info;
	quorate_node_t state;

	printf("getinfo ");
	print_info(votequorum_getinfo(handle, 0, &info), &info);
	MUST(quorate_get_node(cluster, node, &state));
	printf("same %d\n", state.node_id == info.node_id && state.node_votes == info.node_votes &&
				    state.node_expected_votes == info.node_expected_votes &&
				    state.highest_expected == info.highest_expected &&
				    state.total_votes == info.total_votes &&
				    state.quorum == info.quorum && state.flags == info.flags &&
				    state.is_quorate == ((info.flags & VOTEQUORUM_INFO_QUORATE) != 0) &&
				    state.running == QUORATE_UP);
}

static votequorum_handle_t watch(quorate_t *cluster, uint32_t node)
{
	votequorum_handle_t handle;

	MUST(quorate_use_node(cluster, node));
	printf("initialize %s\n", cs_error_name(votequorum_initialize(&handle, &all_callbacks)));
	printf("trackstart %s\n",
	       cs_error_name(votequorum_trackstart(handle, node, CS_TRACK_CHANGES)));
	return handle;
}

/* A fourth node joins, then the third one is removed. */
static void grow(quorate_t *cluster)
{
	static const char *const lists[] = {"1234", "124"};
	char path[] = "/tmp/quorate-control-XXXXXX";
	int file = mkstemp(path);

	for (size_t i = 0; i < 2; i++) {
		FILE *stream = fopen(path, "w");

		fprintf(stream, "totem {\nversion: 2\n}\nquorum {\nprovider: corosync_votequorum\n}\n"
				"nodelist {\n");
		for (const char *id = lists[i]; *id != '\0'; id++) {
			fprintf(stream, "node {\nnodeid: %c\nname: n%c\nring0_addr: 10.0.0.%c\n}\n", *id,
				*id, *id);
		}
		fprintf(stream, "}\n");
		fclose(stream);
		MUST(quorate_reload(cluster, path));
		if (i == 0) {
			MUST(quorate_up(cluster, 4));
		}
		MUST(quorate_wait_idle(cluster, 60000));
		printf("quorate %d %d\n", quorate_is_quorate(cluster, 3), quorate_is_quorate(cluster, 4));
	}
	close(file);
	unlink(path);
}

static void every_function(void)
{
	static const char *const options[] = {"--nodes", "3", NULL};
	quorate_t *cluster = quorate_start_with(options);
	votequorum_handle_t handle = watch(cluster, 1);
	uint32_t members[3];
	size_t count;

	settle(cluster, handle);
	compare(cluster, handle, 1);
	MUST(quorate_partition(cluster, " 1 2,3 "));
	settle(cluster, handle);
	compare(cluster, handle, 1);
	printf("quorate %d %d\n", quorate_is_quorate(cluster, 1), quorate_is_quorate(cluster, 3));
	MUST(quorate_heal(cluster));
	MUST(quorate_set_votes(cluster, 2, 4));
	settle(cluster, handle);
	compare(cluster, handle, 1);
	MUST(quorate_pause(cluster, 3));
	MUST(quorate_advance_ms(cluster, 60000));
	settle(cluster, handle);
	MUST(quorate_resume(cluster, 3));
	MUST(quorate_qdevice_vote(cluster, 1, 1));
	settle(cluster, handle);
	compare(cluster, handle, 1);
	MUST(quorate_qdevice_unregister(cluster, 1));
	MUST(quorate_leave(cluster, 3));
	settle(cluster, handle);
	MUST(quorate_get_members(cluster, 1, members, 3, &count));
	printf("members %zu: %u %u\n", count, members[0], members[1]);
	MUST(quorate_kill(cluster, 1));
	printf("dispatch %s\n", cs_error_name(votequorum_dispatch(handle, CS_DISPATCH_ALL)));
	printf("finalize %s\n", cs_error_name(votequorum_finalize(handle)));
	handle = watch(cluster, 2);
	MUST(quorate_up(cluster, 1));
	MUST(quorate_up(cluster, 3));
	settle(cluster, handle);
	compare(cluster, handle, 2);
	votequorum_finalize(handle);
	MUST(quorate_stop(cluster));
	/* A program can start another cluster. */
	cluster = start_three();
	handle = watch(cluster, 3);
	settle(cluster, handle);
	compare(cluster, handle, 3);
	votequorum_finalize(handle);
	grow(cluster);
	MUST(quorate_stop(cluster));
}

#define EXPECT(expected, call)                                                                    \
	do {                                                                                       \
		int number = (int)(call);                                                          \
		printf("%s: %d, %s\n", #call, number, quorate_error_text());                       \
		if (number != (int)(expected)) {                                                   \
			printf("  but expected %d\n", (int)(expected));                            \
			failed = 1;                                                                \
		}                                                                                  \
	} while (0)

static int invalid_arguments(void)
{
	static const char *const named[] = {"--nodes", "3", "--name", "mine", NULL};
	static const char *const unknown[] = {"--foo", NULL};
	static const char *const wrong[] = {"--nodes", "0", NULL};
	static const char *const absent[] = {"--config", "/nonexistent", NULL};
	int failed = 0;
	quorate_t *c = start_three();
	quorate_t *other = (quorate_t *)&failed;
	quorate_node_t node;
	uint32_t id;
	uint64_t us;
	size_t count;
	char buffer[512];

	EXPECT(1, quorate_start(0) == NULL);
	EXPECT(1, quorate_start(2001) == NULL);
	EXPECT(1, quorate_start_with(NULL) == NULL);
	EXPECT(1, quorate_start_with(named) == NULL);
	EXPECT(1, quorate_start_with(unknown) == NULL);
	EXPECT(1, quorate_start_with(wrong) == NULL);
	EXPECT(1, quorate_start_with(absent) == NULL);
	EXPECT(QUORATE_ERR_HANDLE, quorate_kill(NULL, 1));
	EXPECT(QUORATE_ERR_HANDLE, quorate_kill(other, 1));
	EXPECT(QUORATE_ERR_HANDLE, quorate_stop(NULL));
	EXPECT(-1, quorate_is_quorate(NULL, 1));
	EXPECT(-1, quorate_is_quorate(c, 4));
	EXPECT(QUORATE_ERR_INVALID, quorate_kill(c, 4));
	EXPECT(QUORATE_ERR_INVALID, quorate_kill(c, 0));
	EXPECT(QUORATE_ERR_STATE, quorate_up(c, 1));
	EXPECT(QUORATE_ERR_STATE, quorate_resume(c, 1));
	EXPECT(QUORATE_ERR_STATE, quorate_set_expected(c, 1, 1));
	EXPECT(QUORATE_ERR_STATE, quorate_qdevice_stop(c, 1));
	EXPECT(QUORATE_ERR_INVALID, quorate_partition(c, NULL));
	EXPECT(QUORATE_ERR_INVALID, quorate_partition(c, "1,x 2"));
	EXPECT(QUORATE_ERR_INVALID, quorate_partition(c, "1 1"));
	EXPECT(QUORATE_ERR_INVALID, quorate_partition(c, "\xff"));
	EXPECT(QUORATE_ERR_INVALID, quorate_reload(c, NULL));
	EXPECT(QUORATE_ERR_INVALID, quorate_reload(c, "/nonexistent"));
	EXPECT(QUORATE_ERR_INVALID, quorate_reload(c, "/etc/passwd"));
	EXPECT(QUORATE_ERR_INVALID, quorate_set_key(c, 1, NULL, "1"));
	EXPECT(QUORATE_ERR_INVALID, quorate_set_key(c, 1, "a \" }", "1"));
	EXPECT(QUORATE_ERR_STATE, quorate_set_key(c, 1, "totem.transport", "1"));
	EXPECT(QUORATE_ERR_INVALID, quorate_do(c, NULL));
	EXPECT(QUORATE_ERR_INVALID, quorate_do(c, "kill = 1\nup = 1"));
	EXPECT(QUORATE_ERR_INVALID, quorate_wait_connected(c, 4, 1, 1));
	EXPECT(QUORATE_ERR_TIMEOUT, quorate_wait_connected(c, 1, 1, 1));
	EXPECT(QUORATE_OK, quorate_wait_connected(c, 1, 0, 60000));
	EXPECT(QUORATE_ERR_INVALID, quorate_advance_ms(c, UINT64_MAX));
	EXPECT(QUORATE_ERR_INVALID, quorate_get_node(c, 1, NULL));
	EXPECT(QUORATE_ERR_INVALID, quorate_get_node(c, 9, &node));
	EXPECT(QUORATE_ERR_INVALID, quorate_get_members(c, 1, &id, 1, NULL));
	EXPECT(QUORATE_ERR_INVALID, quorate_get_members(c, 1, NULL, 1, &count));
	EXPECT(QUORATE_OK, quorate_get_members(c, 1, NULL, 0, &count));
	EXPECT(QUORATE_ERR_INVALID, quorate_get_time_us(c, NULL));
	EXPECT(QUORATE_ERR_INVALID, quorate_run_dir(c, 1, NULL, 10));
	EXPECT(QUORATE_ERR_INVALID, quorate_run_dir(c, 1, buffer, 10));
	EXPECT(QUORATE_ERR_INVALID, quorate_run_dir(c, 7, buffer, sizeof(buffer)));
	EXPECT(QUORATE_ERR_INVALID, quorate_use_node(c, 7));
	EXPECT(QUORATE_OK, quorate_get_time_us(c, &us));
	EXPECT(QUORATE_OK, quorate_run_dir(c, 1, buffer, sizeof(buffer)));
	/* The failed calls have not changed the cluster. */
	EXPECT(1, quorate_is_quorate(c, 1));
	EXPECT(QUORATE_OK, quorate_stop(c));
	EXPECT(QUORATE_ERR_HANDLE, quorate_stop(c));
	EXPECT(QUORATE_ERR_HANDLE, quorate_heal(c));
	return failed;
}

static pid_t server;

static void resume_server(void)
{
	kill(server, SIGCONT);
}

/* Connects to a node's votequorum socket without a handshake; -1 if the backlog is full. */
static int connect_without_handshake(quorate_t *cluster)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	char directory[80];
	int one = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);

	if (quorate_run_dir(cluster, 1, directory, sizeof(directory)) != QUORATE_OK) {
		printf("%s\n", quorate_error_text());
		exit(1);
	}
	snprintf(address.sun_path, sizeof(address.sun_path), "%s/votequorum", directory);
	if (connect(one, (struct sockaddr *)&address, sizeof(address)) != 0) {
		close(one);
		return -1;
	}
	return one;
}

static void suspend_server(quorate_t *cluster)
{
	struct ucred peer;
	socklen_t length = sizeof(peer);
	char path[64], state = 0;
	int one = connect_without_handshake(cluster);

	if (getsockopt(one, SOL_SOCKET, SO_PEERCRED, &peer, &length) != 0) {
		perror("SO_PEERCRED");
		exit(1);
	}
	close(one);
	server = peer.pid;
	atexit(resume_server);
	kill(server, SIGSTOP);
	snprintf(path, sizeof(path), "/proc/%d/stat", server);
	while (state != 'T') {
		FILE *file = fopen(path, "r");

		if (file == NULL || fscanf(file, "%*d (%*[^)]) %c", &state) != 1) {
			perror(path);
			exit(1);
		}
		fclose(file);
	}
}

/* Fills the listen backlog of the cluster's control socket. */
static void fill_control_backlog(const char *directory)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	int done;

	snprintf(address.sun_path, sizeof(address.sun_path), "%s/../control", directory);
	do {
		int one = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);

		done = connect(one, (struct sockaddr *)&address, sizeof(address));
		if (done != 0 && errno != EAGAIN) {
			perror(address.sun_path);
			exit(1);
		}
		close(one);
	} while (done == 0);
}

static void nothing(int signal)
{
	(void)signal;
}

static void interrupt_every_ms(int on)
{
	struct sigaction action = {.sa_handler = nothing};
	struct itimerval often = {{0, on ? 1000 : 0}, {0, on ? 1000 : 0}};

	sigaction(SIGALRM, &action, NULL);
	setitimer(ITIMER_REAL, &often, NULL);
}

/* Larger than the socket's buffer. */
static const char *long_step(void)
{
	static char step[4 << 20];

	memset(step, 'x', sizeof(step) - 1);
	return step;
}

static int suspended_server(void)
{
	int failed = 0;
	quorate_t *c = start_three();
	quorate_node_t node;
	char directory[80];

	MUST(quorate_run_dir(c, 1, directory, sizeof(directory)));
	suspend_server(c);
	setenv("QUORATE_TIMEOUT_MS", "soon", 1);
	EXPECT(QUORATE_ERR_INVALID, quorate_heal(c));
	EXPECT(QUORATE_ERR_INVALID, quorate_stop(c));
	setenv("QUORATE_TIMEOUT_MS", "100", 1);
	EXPECT(QUORATE_ERR_TIMEOUT, quorate_heal(c));
	EXPECT(QUORATE_ERR_TIMEOUT, quorate_get_node(c, 1, &node));
	EXPECT(QUORATE_ERR_TIMEOUT, quorate_step(c));
	EXPECT(QUORATE_ERR_TIMEOUT, quorate_wait_idle(c, 50));
	EXPECT(-1, quorate_is_quorate(c, 1));
	EXPECT(QUORATE_ERR_TIMEOUT, quorate_stop(c));
	interrupt_every_ms(1);
	EXPECT(QUORATE_ERR_TIMEOUT, quorate_heal(c));
	EXPECT(QUORATE_ERR_TIMEOUT, quorate_do(c, long_step()));
	interrupt_every_ms(0);
	fill_control_backlog(directory);
	EXPECT(QUORATE_ERR_TIMEOUT, quorate_heal(c));
	interrupt_every_ms(1);
	EXPECT(QUORATE_ERR_TIMEOUT, quorate_heal(c));
	interrupt_every_ms(0);
	unsetenv("QUORATE_TIMEOUT_MS");
	resume_server();
	/* An earlier quorate_stop() that timed out may have stopped the cluster already. */
	EXPECT(1, quorate_stop(c) == QUORATE_OK || quorate_stop(c) == QUORATE_ERR_HANDLE);
	return failed;
}

static sigjmp_buf before_call;

static void exit_thread(int signal)
{
	(void)signal;
	pthread_exit(NULL);
}

static void jump(int signal)
{
	(void)signal;
	siglongjmp(before_call, 1);
}

static void *heal(void *cluster)
{
	quorate_heal(cluster);
	printf("returned\n");
	return NULL;
}

static int open_descriptors(void)
{
	int count = 0;

	for (int fd = 0; fd < 1024; fd++) {
		count += fcntl(fd, F_GETFD) != -1;
	}
	return count;
}

/* Threads leave a function that waits for a stopped server. */
static void leave_calls(void)
{
	quorate_t *cluster = start_three();
	struct sigaction exits = {.sa_handler = exit_thread}, jumps = {.sa_handler = jump};
	int before = open_descriptors();
	char directory[80];
	pthread_t thread;

	MUST(quorate_run_dir(cluster, 1, directory, sizeof(directory)));
	sigaction(SIGUSR1, &exits, NULL);
	sigaction(SIGALRM, &jumps, NULL);
	suspend_server(cluster);
	for (int i = 0; i < 40; i++) {
		pthread_create(&thread, NULL, heal, cluster);
		usleep(i * 100);
		if (i % 2 == 0) {
			pthread_kill(thread, SIGUSR1);
		} else {
			pthread_cancel(thread);
		}
		pthread_join(thread, NULL);
	}
	printf("lost descriptors %d\n", open_descriptors() - before);
	if (sigsetjmp(before_call, 1) == 0) {
		ualarm(50000, 0);
		heal(cluster);
	}
	if (sigsetjmp(before_call, 1) == 0) {
		ualarm(50000, 0);
		quorate_do(cluster, long_step());
	}
	fill_control_backlog(directory);
	if (sigsetjmp(before_call, 1) == 0) {
		ualarm(50000, 0);
		heal(cluster);
	}
	resume_server();
	MUST(quorate_kill(cluster, 3));
	MUST(quorate_wait_idle(cluster, 60000));
	printf("quorate %d\n", quorate_is_quorate(cluster, 3));
	MUST(quorate_stop(cluster));
}

static void *use_own_cluster(void *unused)
{
	quorate_t *cluster = start_three();
	size_t count = 0;

	(void)unused;
	for (int i = 0; i < 20; i++) {
		MUST(quorate_kill(cluster, 3));
		MUST(quorate_wait_idle(cluster, 60000));
		MUST(quorate_get_members(cluster, 1, NULL, 0, &count));
		if (count != 2) {
			printf("%zu members\n", count);
			exit(1);
		}
		MUST(quorate_up(cluster, 3));
		MUST(quorate_wait_idle(cluster, 60000));
	}
	MUST(quorate_stop(cluster));
	return NULL;
}

static void threads(void)
{
	pthread_t all[4];

	for (int i = 0; i < 4; i++) {
		pthread_create(&all[i], NULL, use_own_cluster, NULL);
	}
	for (int i = 0; i < 4; i++) {
		pthread_join(all[i], NULL);
	}
	printf("done\n");
}

/* The parent starts the cluster and a child runs the test, as the framework Check does. */
static void forks(void)
{
	quorate_t *cluster = start_three();
	int status;

	if (fork() == 0) {
		MUST(quorate_kill(cluster, 3));
		MUST(quorate_wait_idle(cluster, 60000));
		_exit(quorate_is_quorate(cluster, 3) == 0 ? 7 : 1);
	}
	/* The cluster's process is not a child of the program: wait() does not return it. */
	while (wait(&status) > 0 || errno == EINTR) {
		printf("child %d\n", WEXITSTATUS(status));
	}
	printf("errno %s\n", errno == ECHILD ? "ECHILD" : "other");
	printf("quorate %d\n", quorate_is_quorate(cluster, 3));
	MUST(quorate_stop(cluster));
}

/* Prints the run directory of its cluster, then exits in the given way. */
static void run_until_exit(const char *way)
{
	quorate_t *cluster = start_three();
	char directory[512];

	if (strcmp(way, "ignoring") == 0) {
		signal(SIGCHLD, SIG_IGN);
		MUST(quorate_stop(cluster));
		cluster = start_three();
	}
	MUST(quorate_run_dir(cluster, 1, directory, sizeof(directory)));
	printf("%s\n", directory);
	fflush(stdout);
	if (strcmp(way, "abort") == 0) {
		abort();
	} else if (strcmp(way, "kill") == 0) {
		raise(SIGKILL);
	} else if (strcmp(way, "exec") == 0) {
		execlp("sh", "sh", "-c", "ls -d \"$0\"", directory, (char *)NULL);
	} else if (strcmp(way, "_exit") == 0) {
		_exit(0);
	}
}

int main(int count, char **arguments)
{
	const char *which = count > 1 ? arguments[1] : "";

	start();
	if (strcmp(which, "every_function") == 0) {
		every_function();
	} else if (strcmp(which, "invalid_arguments") == 0) {
		return invalid_arguments();
	} else if (strcmp(which, "suspended_server") == 0) {
		return suspended_server();
	} else if (strcmp(which, "leave_calls") == 0) {
		leave_calls();
	} else if (strcmp(which, "threads") == 0) {
		threads();
	} else if (strcmp(which, "forks") == 0) {
		forks();
	} else {
		run_until_exit(which);
	}
	return 0;
}
