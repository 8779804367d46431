/* Preloaded into the command: makes the files of threads in /proc that HIDDEN names look as on other kernels. */
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>

int open64(const char *path, int flags, mode_t mode)
{
	int (*original)(const char *, int, ...) = dlsym(RTLD_NEXT, "open64");
	const char *hidden = getenv("HIDDEN");

	if (hidden && strncmp(path, "/proc/", 6) == 0 && strstr(hidden, strrchr(path, '/'))) {
		errno = ENOENT;
		return -1;
	}
	return original(path, flags, mode);
}
