/* Tells the test harness which library a program runs with. */
#ifndef QUORATE_TESTS_LIBRARY_H
#define QUORATE_TESTS_LIBRARY_H

#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>

/* Prints the file that defines `symbol`. The harness checks by this line of stderr which library is loaded. */
static inline void name_library(const char *symbol)
{
	Dl_info where;
	void *address = dlsym(RTLD_DEFAULT, symbol);

	setvbuf(stdout, NULL, _IOLBF, 0);
	if (address == NULL || dladdr(address, &where) == 0) {
		fprintf(stderr, "library: none\n");
		exit(99);
	}
	fprintf(stderr, "library: %s\n", where.dli_fname);
}

#endif
