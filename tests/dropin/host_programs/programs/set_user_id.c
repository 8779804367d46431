/*
 * Connections of programs whose real and effective user differ, for each pair of root, nobody, whom
 * the configuration admits, and another user.
 */
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common.h"

static void connect_as(uid_t real, uid_t effective)
{
	votequorum_handle_t handle;
	struct votequorum_info info;
	cs_error_t result;

	if (setresgid(real, effective, 0) != 0 || setresuid(real, effective, 0) != 0) {
		perror("setresuid");
		exit(1);
	}
	result = votequorum_initialize(&handle, NULL);
	printf("real %d effective %d: %s", (int)real, (int)effective, cs_error_name(result));
	if (result == CS_OK) {
		printf(" %s", cs_error_name(votequorum_getinfo(handle, 1, &info)));
		printf(" %s", cs_error_name(votequorum_finalize(handle)));
	}
	printf("\n");
}

int main(void)
{
	const uid_t users[] = {0, 65534, 65533};

	start();
	for (int real = 0; real < 3; real++) {
		for (int effective = 0; effective < 3; effective++) {
			if (fork() == 0) {
				connect_as(users[real], users[effective]);
				exit(0);
			}
			wait(NULL);
		}
	}
	return 0;
}
