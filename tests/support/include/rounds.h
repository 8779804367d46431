/* The length of tests that repeat an action, as in quorate_testkit::random. */
#ifndef QUORATE_TESTS_ROUNDS_H
#define QUORATE_TESTS_ROUNDS_H

#include <stdlib.h>
#include <string.h>

/* All rounds with QUORATE_LONG=1, otherwise a fifth. */
static inline int rounds(int all)
{
	const char *is_long = getenv("QUORATE_LONG");

	return is_long != NULL && strcmp(is_long, "1") == 0 ? all : (all + 4) / 5;
}

#endif
