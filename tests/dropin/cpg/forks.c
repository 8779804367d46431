/*
 * cpg_finalize() in forked children. Each argument is a step:
 *
 * ( ... )    runs the steps in a child, and waits for the child
 * daemon     continues in a child, once this process has ended
 * init | join | leave | finalize | fd
 * rejoin     joins by a new handle, and finalizes that handle
 * members N  waits until the group has N members
 * query      requests the node's id
 * echo       sends a small and a fragmented message, and polls the descriptor until each has arrived
 */
#include <poll.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include "cpg_common.h"

static cpg_handle_t handle;
static struct cpg_name group;
static size_t received;
static uint32_t joiner;

static void on_message(cpg_handle_t from, const struct cpg_name *name, uint32_t node, uint32_t pid, void *message,
		       size_t len)
{
	(void)name, (void)node, (void)message;
	if (from == handle && pid == joiner) {
		received = len;
	}
}

static cs_error_t echo(size_t bytes)
{
	struct pollfd events = { .events = POLLIN };
	void *message = calloc(1, bytes);
	cs_error_t result = multicast(handle, message, bytes);

	free(message);
	cpg_fd_get(handle, &events.fd);
	for (received = 0; result == CS_OK && received != bytes;) {
		poll(&events, 1, -1);
		result = cpg_dispatch(handle, CS_DISPATCH_ALL);
	}
	return result;
}

static cs_error_t rejoin(void)
{
	cpg_handle_t other = 0;
	cs_error_t result;

	cpg_initialize(&other, NULL);
	result = join(other, &group);
	cpg_finalize(other);
	return result;
}

static cs_error_t await_members(int wanted)
{
	struct cpg_address members[CPG_MEMBERS_MAX];
	cpg_handle_t other = 0;
	cs_error_t result;
	int count = 0;

	cpg_initialize(&other, NULL);
	while ((result = cpg_membership_get(other, &group, members, &count)) == CS_OK && count != wanted) {
		usleep(1000);
	}
	cpg_finalize(other);
	return result;
}

static void become_daemon(void)
{
	pid_t parent = getpid();

	if (fork() != 0) {
		_exit(0);
	}
	while (getppid() == parent) {
		usleep(1000);
	}
}

/* Returns the ")" that belongs to this "(". */
static char **closing(char **step)
{
	for (int depth = 0;; step++) {
		depth += (**step == '(') - (**step == ')');
		if (depth == 0) {
			return step;
		}
	}
}

static cs_error_t call(const char *name)
{
	cpg_callbacks_t callbacks = { on_message, NULL };
	int fd;

	if (strcmp(name, "init") == 0) {
		return cpg_initialize(&handle, &callbacks);
	} else if (strcmp(name, "join") == 0) {
		joiner = (uint32_t)getpid();
		return join(handle, &group);
	} else if (strcmp(name, "leave") == 0) {
		return cpg_leave(handle, &group);
	} else if (strcmp(name, "finalize") == 0) {
		return cpg_finalize(handle);
	} else if (strcmp(name, "fd") == 0) {
		return cpg_fd_get(handle, &fd);
	} else if (strcmp(name, "rejoin") == 0) {
		return rejoin();
	} else if (strcmp(name, "query") == 0) {
		return cpg_local_get(handle, &local);
	} else if (strcmp(name, "echo") == 0) {
		cs_error_t result = echo(10);

		return result == CS_OK ? echo(1500000) : result;
	}
	return CS_ERR_NOT_SUPPORTED;
}

/* Prints only the steps that fail. */
int main(int count, char *arguments[])
{
	(void)count;
	begin();
	setvbuf(stdout, NULL, _IONBF, 0);
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	group.length = (uint32_t)snprintf(group.value, sizeof(group.value), "forks %d", getpid());
	for (char **step = arguments + 1; *step != NULL && **step != ')'; step++) {
		const char *name = *step;
		cs_error_t result = CS_OK;
		int status;

		alarm(LIMIT);
		if (*name == '(') {
			if (fork() == 0) {
				continue;
			}
			while (wait(&status) > 0) {
				if (status != 0) {
					printf("a child ended with status %d\n", status);
				}
			}
			step = closing(step);
		} else if (strcmp(name, "daemon") == 0) {
			become_daemon();
		} else if (strcmp(name, "members") == 0) {
			result = await_members(atoi(*++step));
		} else {
			result = call(name);
		}
		if (result != CS_OK) {
			printf("%s %s\n", name, cs_error_name(result));
		}
	}
	return 0;
}
