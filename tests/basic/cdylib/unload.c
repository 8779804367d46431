/* Exits with 0 if the library in argv[1] stays loaded after dlclose(). */
#include <dlfcn.h>
#include <stddef.h>

int main(int argc, char **argv)
{
	void *library = argc == 2 ? dlopen(argv[1], RTLD_NOW) : NULL;

	if (library == NULL || dlclose(library) != 0) {
		return 2;
	}
	return dlopen(argv[1], RTLD_NOW | RTLD_NOLOAD) == NULL;
}
