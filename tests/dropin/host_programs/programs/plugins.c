/* Loads and unloads plugins that use the library. Usage: plugins PLUGIN OTHER_PLUGIN */
#include <dlfcn.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>
#include "rounds.h"
#include "test.h"

struct plugin {
	void *library;
	void (*start)(void);
	bool (*use)(void);
	void (*listen)(void);
	void (*stop)(void);
};

static pthread_barrier_t used, unloaded;

static struct plugin load(const char *path)
{
	struct plugin plugin = {dlopen(path, RTLD_NOW | RTLD_LOCAL), NULL, NULL, NULL, NULL};

	if (plugin.library == NULL) {
		fprintf(stderr, "%s\n", dlerror());
		exit(1);
	}
	*(void **)&plugin.start = dlsym(plugin.library, "plugin_start");
	*(void **)&plugin.use = dlsym(plugin.library, "plugin_use");
	*(void **)&plugin.listen = dlsym(plugin.library, "plugin_listen");
	*(void **)&plugin.stop = dlsym(plugin.library, "plugin_stop");
	return plugin;
}

static void *use_and_stay(void *plugin)
{
	((struct plugin *)plugin)->use();
	pthread_barrier_wait(&used);
	pthread_barrier_wait(&unloaded);
	return NULL;
}

static void thread_outlives_library(const char *path)
{
	struct plugin plugin = load(path);
	pthread_t thread;

	pthread_barrier_init(&used, NULL, 2);
	pthread_barrier_init(&unloaded, NULL, 2);
	pthread_create(&thread, NULL, use_and_stay, &plugin);
	pthread_barrier_wait(&used);
	dlclose(plugin.library);
	pthread_barrier_wait(&unloaded);
	pthread_join(thread, NULL);
	check(true, "a thread that used the library ends after it was unloaded");
}

static void fork_after_unload(void)
{
	int status;
	pid_t child = fork();

	if (child == 0) {
		exit(7);
	}
	waitpid(child, &status, 0);
	check(WIFEXITED(status) && WEXITSTATUS(status) == 7, "fork and exit after it was unloaded");
}

static void load_during_dispatch(const char *path, const char *other_path)
{
	int right = 0;

	for (int i = 0; i < rounds(20); i++) {
		struct plugin listening = load(path);

		listening.listen();
		for (int k = 0; k < 5; k++) {
			struct plugin other = load(other_path);

			right += other.use();
			dlclose(other.library);
		}
		listening.stop();
		dlclose(listening.library);
	}
	check(right == 5 * rounds(20), "another plugin comes and goes while one dispatches");
}

int main(int count, char **arguments)
{
	struct plugin first;

	if (count != 3) {
		return 64;
	}
	alarm(time_limit());
	first = load(arguments[1]);
	first.start();
	dlclose(first.library);
	thread_outlives_library(arguments[1]);
	fork_after_unload();
	load_during_dispatch(arguments[1], arguments[2]);
	return 0;
}
