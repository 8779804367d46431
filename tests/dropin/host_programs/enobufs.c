/* send() fails with ENOBUFS for some time. */
#include "one_service.h"

#include <errno.h>
#include <sys/socket.h>
#include <sys/syscall.h>

static int shortage;

ssize_t send(int fd, const void *bytes, size_t size, int flags)
{
	if (shortage && size == 1) {
		errno = ENOBUFS;
		return -1;
	}
	return syscall(SYS_sendto, fd, bytes, size, flags, NULL, 0);
}

TEST(getinfo_without_socket_buffers_returns_timeout,
     .ours = "initialize CS_OK\n"
	     "getinfo CS_ERR_TIMEOUT\n"
	     "getinfo of unknown node CS_ERR_NOT_EXIST\n"
	     "getinfo CS_OK node 1\n")
{
	votequorum_handle_t handle;
	struct votequorum_info info;
	cs_error_t result;

	setenv("QUORATE_TIMEOUT_MS", "200", 1);
	printf("initialize %s\n", cs_error_name(REPEATED(votequorum_initialize(&handle, NULL))));
	shortage = 1;
	printf("getinfo %s\n", cs_error_name(votequorum_getinfo(handle, 0, &info)));
	shortage = 0;
	result = REPEATED(votequorum_getinfo(handle, 99, &info));
	printf("getinfo of unknown node %s\n", cs_error_name(result));
	printf("getinfo %s", cs_error_name(REPEATED(votequorum_getinfo(handle, 0, &info))));
	printf(" node %u\n", info.node_id);
}
