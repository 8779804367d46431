/* For tests that call the functions of a library by name. Their file is linked with all five libraries. */
#ifndef QUORATE_TESTS_ONE_SERVICE_H
#define QUORATE_TESTS_ONE_SERVICE_H

#include "asleep.h"
#include "common.h"
#include "rounds.h"
#include "test.h"

#include <pthread.h>

/* Repeats a call that timed out, as any can on a busy machine if QUORATE_TIMEOUT_MS is set. */
#define REPEATED(call)                               \
	({                                           \
		cs_error_t result_;                  \
		do {                                 \
			result_ = (call);            \
		} while (result_ == CS_ERR_TIMEOUT); \
		result_;                             \
	})

UNUSED static votequorum_handle_t opened(void)
{
	votequorum_handle_t handle;
	cs_error_t result = REPEATED(votequorum_initialize(&handle, &all_callbacks));

	if (result != CS_OK) {
		printf("initialize %s\n", cs_error_name(result));
		exit(1);
	}
	return handle;
}

UNUSED static cs_error_t info_of(votequorum_handle_t handle, unsigned node, unsigned *answered)
{
	struct votequorum_info info;
	cs_error_t result;

	memset(&info, 0, sizeof(info));
	result = votequorum_getinfo(handle, node, &info);
	*answered = info.node_id;
	return result;
}

UNUSED static int usable(votequorum_handle_t handle)
{
	unsigned node;

	return info_of(handle, 0, &node) == CS_OK && node == 1;
}

UNUSED static votequorum_handle_t shared;

UNUSED static volatile int entered;

UNUSED static void *dispatch_blocking(void *argument)
{
	(void)argument;
	entered = gettid();
	return (void *)(intptr_t)votequorum_dispatch(shared, CS_DISPATCH_BLOCKING);
}

UNUSED static void *ask_once(void *argument)
{
	unsigned node;

	(void)argument;
	entered = gettid();
	return (void *)(intptr_t)info_of(shared, 0, &node);
}

#endif
