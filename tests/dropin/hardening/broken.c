/*
 * Reads one byte beyond an allocation: AddressSanitizer must report it.
 */
#include <stdio.h>
#include <stdlib.h>
#include <corosync/votequorum.h>

int main(int count, char **arguments)
{
	/* Volatile, or UndefinedBehaviorSanitizer knows the size and reports it first. */
	char *volatile memory = calloc(1, count);
	votequorum_handle_t handle;

	(void)arguments;
	if (memory == NULL || votequorum_initialize(&handle, NULL) != CS_OK) {
		return 1;
	}
	printf("%d\n", memory[count]);
	free(memory);
	return votequorum_finalize(handle) == CS_OK ? 0 : 1;
}
