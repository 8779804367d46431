/*
 * Many processes register at once, and stay. Prints how they have fared.
 * Usage: ncs_crowd PROCESSES
 */
#include <ncssdk.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static void ignore(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
	(void)handle, (void)epoch, (void)members, (void)failed, (void)master;
}

int main(int count, char **arguments)
{
	int processes = count == 2 ? atoi(arguments[1]) : 0;
	int results[2], accepted = 0, refused = 0;
	NCS_HANDLE handle;
	NCS_RETURN result;

	if (pipe(results) != 0) {
		return 1;
	}
	for (int i = 0; i < processes; i++) {
		if (fork() == 0) {
			close(STDOUT_FILENO);
			close(STDERR_FILENO);
			result = NCS_Register("crowd", ignore, &handle);
			return write(results[1], &result, sizeof(result)) < 0 || pause();
		}
	}
	for (int i = 0; i < processes && read(results[0], &result, sizeof(result)) > 0; i++) {
		accepted += result == NCS_SUCCESS;
		refused += result == NCS_NO_RESOURCES;
		if (result != NCS_SUCCESS && result != NCS_NO_RESOURCES) {
			printf("the result %d, ", (int)result);
		}
	}
	printf("%d accepted, %d refused\n", accepted, refused);
	return 0;
}
