/* Loads the library, uses it and unloads it, many times. */
#include "resources.h"
#include "rounds.h"

#include <dlfcn.h>
#include <stdint.h>
#include <unistd.h>
#include <corosync/votequorum.h>

static int use(void *library)
{
	cs_error_t (*initialize)(votequorum_handle_t *, votequorum_callbacks_t *);
	cs_error_t (*getinfo)(votequorum_handle_t, unsigned, struct votequorum_info *);
	cs_error_t (*finalize)(votequorum_handle_t);
	struct votequorum_info info;
	votequorum_handle_t handle;

	*(void **)&initialize = dlsym(library, "votequorum_initialize");
	*(void **)&getinfo = dlsym(library, "votequorum_getinfo");
	*(void **)&finalize = dlsym(library, "votequorum_finalize");
	return initialize != NULL && initialize(&handle, NULL) == CS_OK &&
	       getinfo(handle, 0, &info) == CS_OK && info.node_id == 1 &&
	       finalize(handle) == CS_OK;
}

int main(int count, char **arguments)
{
	const char *name = count == 2 ? arguments[1] : "libvotequorum.so.8";
	struct resources before = {0}, after;
	int used = 0, mapped = 0;

	alarm(time_limit());
	for (int i = 0; i < rounds(1000); i++) {
		void *library = dlopen(name, RTLD_NOW | RTLD_LOCAL);

		if (library == NULL) {
			printf("%s\n", dlerror());
			return 1;
		}
		used += use(library);
		dlclose(library);
		if (i == 0) {
			before = resources_held();
		}
	}
	mapped = lines_with("/proc/self/maps", "votequorum") > 0;
	after = resources_held();
	printf("used %d times, still mapped %d, lost: descriptors %d, rings %d, bytes %ld\n", used,
	       mapped, after.descriptors - before.descriptors, after.rings - before.rings,
	       (long)after.memory - (long)before.memory);
	return 0;
}
