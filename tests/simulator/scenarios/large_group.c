/* Processes join one CPG group, one after another. Usage: large_group PROCESSES */
#include <corosync/cpg.h>
#include <stdlib.h>
#include <unistd.h>

int main(int count, char **arguments)
{
	struct cpg_name group = {6, "crowd"};
	int joined[2], end[2];
	cpg_handle_t handle;
	char byte = 0;

	if (count != 2 || pipe(joined) != 0 || pipe(end) != 0) {
		return 1;
	}
	for (int i = 0; i < atoi(arguments[1]); i++) {
		if (fork() == 0) {
			close(end[1]);
			byte = cpg_initialize(&handle, NULL) == CS_OK && cpg_join(handle, &group) == CS_OK &&
			       cpg_dispatch(handle, CS_DISPATCH_ONE) == CS_OK;
			return write(joined[1], &byte, 1) != 1 || read(end[0], &byte, 1) != 0;
		}
		if (read(joined[0], &byte, 1) != 1 || !byte) {
			return 1;
		}
	}
	return 0;
}
