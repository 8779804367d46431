/* The length of tests that repeat an action, as in quorate_testkit::random, and their time limit. */
#ifndef QUORATE_TESTS_ROUNDS_H
#define QUORATE_TESTS_ROUNDS_H

#include <stdlib.h>
#include <string.h>

/* How many times as many rounds the long form has. */
#define LONG_FORM 5

static inline int is_long_form(void)
{
	const char *is_long = getenv("QUORATE_LONG");

	return is_long != NULL && strcmp(is_long, "1") == 0;
}

/* All rounds with QUORATE_LONG=1, otherwise a fifth. */
static inline int rounds(int all)
{
	return is_long_form() ? all : (all + LONG_FORM - 1) / LONG_FORM;
}

/* Seconds that a test may take, by default more than a loaded machine needs for its rounds. */
static inline unsigned time_limit(void)
{
	const char *seconds = getenv("TIME_LIMIT");

	if (seconds != NULL) {
		return (unsigned)atoi(seconds);
	}
	return is_long_form() ? 300 * LONG_FORM : 300;
}

#endif
