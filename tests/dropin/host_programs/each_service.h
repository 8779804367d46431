/*
 * For tests that apply to the client library of every service. Their file is compiled once for each.
 *
 * SERVICE is a header of services/, which defines:
 *
 *	service_t				a handle
 *	SERVICE_SYMBOL				a function of the library
 *	SERVICE_OK, result_name(result)		results
 *	service_open(&service)			connects
 *	service_call(service)			sends a request and checks the reply
 *	SERVICE_FUNCTIONS			the number of functions that neither connect nor disconnect
 *	service_function(service, number)	calls one of them
 *	service_track(service)			requests an event, whose callback calls on_event()
 *	service_dispatch(service)		runs the callbacks of queued events
 *	service_dispatch_blocking(service)	runs callbacks until the connection ends
 *	service_fd(service)			the descriptor to poll
 *	service_close(service)			disconnects
 */
#ifndef QUORATE_TESTS_EACH_SERVICE_H
#define QUORATE_TESTS_EACH_SERVICE_H

#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/wait.h>

/* Runs in the service's callback. */
static void (*volatile on_event)(void);

#include SERVICE
#include "asleep.h"
#include "library.h"
#include "test.h"
#include "resources.h"
#include "rounds.h"

UNUSED static void check_result(int result, const char *what)
{
	if (result == SERVICE_OK) {
		printf("ok %s\n", what);
	} else {
		printf("not ok %s: %s\n", what, result_name(result));
	}
}

UNUSED static service_t opened(void)
{
	service_t service;
	int result = service_open(&service);

	if (result != SERVICE_OK) {
		check_result(result, "connect");
		exit(0);
	}
	return service;
}

/* The handle still works after what was done to it. */
UNUSED static void check_usable(service_t service)
{
	check_result(service_call(service), "call afterwards");
	check_result(service_close(service), "close afterwards");
}

UNUSED static void check_nothing_lost(const struct resources *before)
{
	struct resources now = resources_held();

#ifdef SERVICE_CLOSES_LATE
	while (now.descriptors > before->descriptors || now.rings > before->rings) {
		usleep(10000);
		now = resources_held();
	}
#endif
	check(now.descriptors <= before->descriptors, "no descriptor is lost");
	check(now.rings <= before->rings, "no ring is lost");
}

/* Runs `body` in a child process and returns its wait status. */
UNUSED static int in_child(void (*body)(void))
{
	int status;
	pid_t child;

	fflush(stdout);
	child = fork();
	if (child == 0) {
		alarm(time_limit());
		body();
		_exit(99);
	}
	waitpid(child, &status, 0);
	return status;
}

/* Connects, calls, disconnects. */
UNUSED static void exit_connected(void)
{
	service_t service = opened();

	exit(service_call(service) == SERVICE_OK && service_close(service) == SERVICE_OK ? 7 : 1);
}

UNUSED static bool exited_with(int status, int code)
{
	if (!WIFEXITED(status)) {
		fprintf(stderr, "killed by signal %d\n", WTERMSIG(status));
	} else if (WEXITSTATUS(status) != code) {
		fprintf(stderr, "exit status %d\n", WEXITSTATUS(status));
	}
	return WIFEXITED(status) && WEXITSTATUS(status) == code;
}

UNUSED static pthread_t thread(void *(*body)(void *), void *argument)
{
	pthread_t thread;

	pthread_create(&thread, NULL, body, argument);
	return thread;
}

static void *exit_late(void *unused)
{
	(void)unused;
	sleep(time_limit());
	puts("not ok ended in time");
	exit(0);
}

/* Ends the process if a call blocks for good. No signal is handled by the thread that does so. */
UNUSED static void limit_time(void)
{
	sigset_t all, before;

	sigfillset(&all);
	pthread_sigmask(SIG_BLOCK, &all, &before);
	thread(exit_late, NULL);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
}

#endif
