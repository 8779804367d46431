/* Preloaded: pretends that the kernel has pages of PAGE_SIZE bytes, by which libqb rounds its rings. */
#include <dlfcn.h>
#include <stdlib.h>
#include <unistd.h>

long sysconf(int name)
{
	long (*next)(int) = (long (*)(int))dlsym(RTLD_NEXT, "sysconf");
	const char *size = getenv("PAGE_SIZE");

	return name == _SC_PAGESIZE && size != NULL ? atol(size) : next(name);
}
