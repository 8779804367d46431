/* Loads the library that its argument names, makes one call, and prints the time in nanoseconds. It links no client library. */
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <corosync/votequorum.h>

static void *found(void *address)
{
	if (address == NULL) {
		fprintf(stderr, "%s\n", dlerror());
		exit(1);
	}
	return address;
}

int main(int argc, char **argv)
{
	cs_error_t (*initialize)(votequorum_handle_t *, votequorum_callbacks_t *);
	cs_error_t (*getinfo)(votequorum_handle_t, unsigned, struct votequorum_info *);
	cs_error_t (*finalize)(votequorum_handle_t);
	votequorum_callbacks_t callbacks = { 0 };
	struct votequorum_info info;
	votequorum_handle_t handle;
	struct timespec start, end;
	void *library;

	clock_gettime(CLOCK_MONOTONIC, &start);
	library = found(dlopen(argv[argc - 1], RTLD_NOW | RTLD_LOCAL));
	*(void **)&initialize = found(dlsym(library, "votequorum_initialize"));
	*(void **)&getinfo = found(dlsym(library, "votequorum_getinfo"));
	*(void **)&finalize = found(dlsym(library, "votequorum_finalize"));
	if (initialize(&handle, &callbacks) != CS_OK || getinfo(handle, 0, &info) != CS_OK ||
	    finalize(handle) != CS_OK) {
		fprintf(stderr, "a call failed\n");
		return 1;
	}
	clock_gettime(CLOCK_MONOTONIC, &end);
	printf("load-and-use %ld\n", (end.tv_sec - start.tv_sec) * 1000000000 + end.tv_nsec - start.tv_nsec);
	return 0;
}
