/* A group with more than 128 members kills the corosync of the next node to join. */
#include "cpg_common.h"
#include "test.h"

#include <sys/wait.h>

static cs_error_t connect_and_join(cpg_handle_t *handle)
{
	struct cpg_name group = named("crowd");
	cs_error_t result = cpg_initialize(handle, NULL);

	result = result == CS_OK ? join(*handle, &group) : result;
	return result == CS_OK ? cpg_dispatch(*handle, CS_DISPATCH_ONE) : result;
}

/* Returns the result of a new process's join. The process stays until `end` is closed. */
static cs_error_t add_process(int *end)
{
	cs_error_t result = CS_ERR_LIBRARY;
	int answer[2];

	fflush(NULL);
	if (pipe(answer) != 0 || fork() == 0) {
		cpg_handle_t handle;

		close(end[1]);
		result = connect_and_join(&handle);
		_exit(write(answer[1], &result, sizeof(result)) < 0 || read(end[0], &result, 1) != 0);
	}
	close(answer[1]);
	if (read(answer[0], &result, sizeof(result)) < 0) {
		exit(2);
	}
	close(answer[0]);
	return result;
}

TEST(join_refuses_process_129,
     .original = "128 members\nmember again: CS_ERR_EXIST\nnext: CS_OK\n",
     .ours = "128 members\nmember again: CS_ERR_EXIST\nnext: CS_ERR_NO_RESOURCES\n")
{
	struct cpg_name group = named("crowd");
	struct cpg_address list[384];
	cpg_handle_t handle, second;
	int end[2], members = pipe(end) == 0 && connect_and_join(&handle) == CS_OK;

	while (members < CPG_MEMBERS_MAX && add_process(end) == CS_OK) {
		members++;
	}
	printf("%d members\n", members);
	printf("member again: %s\n", cs_error_name(connect_and_join(&second)));
	printf("next: %s\n", cs_error_name(add_process(end)));
	close(end[1]);
	while (wait(NULL) > 0) {
	}
	/* The next run starts with an empty group. */
	cpg_finalize(handle);
	while (cpg_membership_get(second, &group, list, &members) == CS_OK && members > 0) {
		usleep(1000);
	}
}
