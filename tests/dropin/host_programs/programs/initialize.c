/* Prints the result of votequorum_initialize(). */
#include <stdio.h>
#include <corosync/votequorum.h>
#include "cs_error.h"

int main(void)
{
	votequorum_handle_t handle;

	printf("%s\n", cs_error_name(votequorum_initialize(&handle, NULL)));
	return 0;
}
