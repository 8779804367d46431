/*
 * A set-group-ID program must ignore QUORATE_RUN_DIR and QUORATE_COMMAND. Prints the results of connecting
 * to corosync's socket, which libquorate_preload.so could redirect, and of libncssdk and libquorate.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "ncs_return.h"
#include "quorate.h"

static int connected(void)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM, 0);

	strcpy(address.sun_path + 1, "votequorum");
	return connect(fd, (struct sockaddr *)&address, sizeof(address)) == 0 ? 0 : errno;
}

static void ignore(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
	(void)handle, (void)epoch, (void)members, (void)failed, (void)master;
}

int main(void)
{
	NCS_HANDLE handle;

	printf("connect: %s\n", strerror(connected()));
	printf("NCS_Register: %s\n", ncs_return_name(NCS_Register("raised", ignore, &handle)));
	printf("%s\n", quorate_start(1) == NULL ? quorate_error_text() : "started");
	return 0;
}
