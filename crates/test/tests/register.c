/* Prints the members of the first epoch. It declares NCS_Register itself, because no header is installed. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

typedef void callback(unsigned handle, unsigned epoch, unsigned members, unsigned failed, unsigned master);
unsigned NCS_Register(const char *name, callback *function, unsigned *handle);

static void on_epoch(unsigned handle, unsigned epoch, unsigned members, unsigned failed, unsigned master)
{
	(void)handle, (void)epoch, (void)failed, (void)master;
	printf("members 0x%x\n", members);
	exit(0);
}

int main(void)
{
	unsigned handle;

	if (NCS_Register("test", on_epoch, &handle) == 0) {
		sleep(60);
	}
	return 1;
}
