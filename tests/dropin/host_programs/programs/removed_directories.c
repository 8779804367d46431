/* Finalizes a connection whose daemon has ended. Prints the directories that the library would remove. */
#include <fcntl.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <corosync/votequorum.h>
#include "cs_error.h"

int rmdir(const char *path)
{
	printf("rmdir %s\n", path);
	return 0;
}

int unlinkat(int directory, const char *path, int flags)
{
	return flags == AT_REMOVEDIR ? rmdir(path) : (int)syscall(SYS_unlinkat, directory, path, flags);
}

int main(void)
{
	struct votequorum_info info;
	votequorum_handle_t handle;
	cs_error_t result = votequorum_initialize(&handle, NULL);

	printf("initialize %s\n", cs_error_name(result));
	if (result == CS_OK) {
		printf("getinfo %s\n", cs_error_name(votequorum_getinfo(handle, 0, &info)));
		printf("finalize %s\n", cs_error_name(votequorum_finalize(handle)));
	}
	return 0;
}
