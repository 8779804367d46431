/* Loads the shared object named by the first argument and prints its error_text(). */
#include <dlfcn.h>
#include <stdio.h>

int main(int argc, char **argv)
{
	void *plugin = argc == 2 ? dlopen(argv[1], RTLD_NOW) : NULL;
	const char *(*error_text)(void) = NULL;

	if (plugin != NULL) {
		*(void **)&error_text = dlsym(plugin, "error_text");
	}
	if (error_text == NULL) {
		fprintf(stderr, "%s\n", dlerror());
		return 1;
	}
	puts(error_text());
	return 0;
}
