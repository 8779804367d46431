/*
 * A minimal C test framework. The Rust harness finds each TEST in the source and runs it in its own process.
 *
 *	TEST(name) { ... }			prints "ok WHAT" or "not ok WHAT" for each check()
 *
 * A test may declare its whole output instead:
 *
 *	TEST(name, .both = "CS_OK\n")		with the original library and with ours
 *	TEST(name, .original = CRASHES, .ours = "CS_ERR_INVALID_PARAM\n")
 *	TEST(name, .ours = "CS_OK\n")		the original does not run, because its result varies
 */
#ifndef QUORATE_TESTS_TEST_H
#define QUORATE_TESTS_TEST_H

#include "rounds.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct test {
	const char *name;
	void (*run)(void);
	const char *original, *ours, *both;
	struct test *next;
};

/* The end of the process, after the output that precedes the macro and any other. */
#define CRASHES "(crashes)"
#define HANGS "(hangs)"

/* One list for all files of the program. */
__attribute__((weak)) struct test *tests;

#define TEST(function, ...)                                                                        \
	static void function(void);                                                                \
	__attribute__((constructor)) static void register_##function(void)                         \
	{                                                                                          \
		static struct test test = {.name = #function, .run = function, __VA_ARGS__};       \
		test.next = tests;                                                                 \
		tests = &test;                                                                     \
	}                                                                                          \
	static void function(void)

/* As TEST, but only a test in Rust starts it, because it needs more than a running cluster. */
#define TEST_PART TEST

static inline void check(bool holds, const char *what)
{
	printf("%s %s\n", holds ? "ok" : "not ok", what);
}

/* Has the harness stop, continue or kill the daemon. */
static inline void daemon_order(const char *order)
{
	char line[16];

	printf("%s\n", order);
	fflush(stdout);
	if (fgets(line, sizeof(line), stdin) == NULL) {
		exit(2);
	}
}

/* Runs the test that the first argument names. With a second one, prints its declared output instead. */
static inline int run_test(int count, char **arguments)
{
	struct test *test = tests;

	while (count > 1 && test != NULL && strcmp(arguments[1], test->name) != 0) {
		test = test->next;
	}
	if (count < 2 || test == NULL) {
		fprintf(stderr, "usage: %s TEST [original|ours]\n", arguments[0]);
		return 64;
	}
	if (count == 2) {
		alarm(time_limit());
		test->run();
	} else if (test->both != NULL) {
		fputs(test->both, stdout);
	} else {
		const char *declared = strcmp(arguments[2], "ours") == 0 ? test->ours : test->original;

		fputs(declared == NULL ? "" : declared, stdout);
	}
	return 0;
}

#endif
