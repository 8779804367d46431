/* A thread loads the library, connects and ends. Then a worker finalizes the parent's handle. */
#include <dlfcn.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>
#include <corosync/votequorum.h>

static cs_error_t (*getinfo)(votequorum_handle_t, unsigned, struct votequorum_info *);
static cs_error_t (*finalize)(votequorum_handle_t);
static votequorum_handle_t handle;

static void *load(void *path)
{
	cs_error_t (*initialize)(votequorum_handle_t *, votequorum_callbacks_t *);
	void *library = dlopen(path, RTLD_NOW);

	*(void **)&initialize = dlsym(library, "votequorum_initialize");
	*(void **)&getinfo = dlsym(library, "votequorum_getinfo");
	*(void **)&finalize = dlsym(library, "votequorum_finalize");
	initialize(&handle, NULL);
	return NULL;
}

int main(int count, char **arguments)
{
	struct votequorum_info info;
	pthread_t thread;
	int status = -1;

	pthread_create(&thread, NULL, load, arguments[count - 1]);
	pthread_join(thread, NULL);
	if (fork() == 0) {
		_exit(finalize(handle) != CS_OK);
	}
	wait(&status);
	printf("worker %d usable %d\n", status, getinfo(handle, 0, &info) == CS_OK);
	return 0;
}
