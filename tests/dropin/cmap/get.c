/* cmap_get(3). */
#include <corosync/cmap.h>
#include <signal.h>
#include <sys/wait.h>
#include "test.h"

TEST(get_missing_key_returns_not_exist)
{
	cmap_handle_t handle;
	uint32_t value;

	check(cmap_initialize(&handle) == CS_OK, "initialize");
	check(cmap_get_uint32(handle, "no.such.key", &value) == CS_ERR_NOT_EXIST, "get");
}

/* The original fails in some of these calls, by chance. */
TEST(get_string_that_grows_meanwhile_succeeds, .ours = "0 failures\n")
{
	const char *key = "test.growing";
	cmap_handle_t handle;
	int failures = 0;
	pid_t writer;

	cmap_initialize(&handle);
	cmap_set_string(handle, key, "short");
	if ((writer = fork()) == 0) {
		cmap_initialize(&handle);
		for (int i = 0;; i++) {
			cmap_set_string(handle, key, i % 2 ? "short" : "considerably longer");
		}
	}
	for (int i = 0; i < 10000; i++) {
		char *text = NULL;

		failures += cmap_get_string(handle, key, &text) != CS_OK;
		free(text);
	}
	kill(writer, SIGKILL);
	waitpid(writer, NULL, 0);
	cmap_delete(handle, key);
	printf("%d failures\n", failures);
}
