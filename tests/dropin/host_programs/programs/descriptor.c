/*
 * An event loop that follows a script, and prints after each step which events it has received and whether its
 * descriptor is readable. descriptor.rs lists the steps.
 */
#include <sys/wait.h>

#include "common.h"
#include "test.h"

static votequorum_handle_t handle;

static void print_event(votequorum_handle_t from, uint64_t context, uint32_t number)
{
	(void)from, (void)context;
	printf(" event %u", number);
}

static bool is_readable(void)
{
	struct pollfd ready = {.events = POLLIN};

	votequorum_fd_get(handle, &ready.fd);
	return poll(&ready, 1, 0) == 1;
}

static void dispatch(cs_dispatch_flags_t flags)
{
	cs_error_t result = votequorum_dispatch(handle, flags);

	printf(" %s", cs_error_name(result));
}

/* Returns true in the child, and false in the parent after the child has ended. */
static bool fork_and_wait(void)
{
	pid_t child;

	fflush(stdout);
	child = fork();
	if (child == 0) {
		alarm(time_limit());
	} else {
		waitpid(child, NULL, 0);
	}
	return child == 0;
}

static void take(char step)
{
	switch (step) {
	case '1':
		if (is_readable()) {
			dispatch(CS_DISPATCH_ONE);
		}
		break;
	case 'n':
		dispatch(CS_DISPATCH_ONE_NONBLOCKING);
		break;
	case 'a':
		dispatch(CS_DISPATCH_ALL);
		break;
	case 'c':
		if (fork_and_wait()) {
			dispatch(CS_DISPATCH_ONE_NONBLOCKING);
			exit(0);
		}
		break;
	case 'f':
		if (!fork_and_wait()) {
			exit(0);
		}
		break;
	default:
		/* The daemon replies when it has taken the step. */
		printf(" %s", cs_error_name(votequorum_setexpected(handle, (unsigned)step)));
	}
}

int main(int count, char **arguments)
{
	votequorum_callbacks_t callbacks = {.votequorum_expectedvotes_notify_fn = print_event};

	start();
	alarm(time_limit());
	if (count != 2 || votequorum_initialize(&handle, &callbacks) != CS_OK) {
		return 1;
	}
	for (const char *step = arguments[1]; *step != '\0'; step++) {
		printf("%c:", *step);
		take(*step);
		printf("%s\n", is_readable() ? " readable" : "");
	}
	return 0;
}
