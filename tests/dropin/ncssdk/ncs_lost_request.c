/* Loses single requests on their way to corosync, as a saturated corosync does. */
#include "ncs_common.h"

#include <sys/socket.h>

static atomic_int loses_next;

/* Takes the place of the C library's function, also for libncssdk. */
ssize_t sendmsg(int socket, const struct msghdr *message, int flags)
{
	ssize_t size = 0;

	if (!atomic_exchange(&loses_next, 0)) {
		return syscall(SYS_sendmsg, socket, message, flags);
	}
	for (size_t part = 0; part < message->msg_iovlen; part++) {
		size += (ssize_t)message->msg_iov[part].iov_len;
	}
	return size;
}

static void register_again(void)
{
	NCS_Deregister(first);
	first = registered(ignore);
}

TEST_PART(calls)
{
	first = registered(ignore);
	printf("lost lock:");
	atomic_store(&loses_next, 1);
	PRINT_RESULT(NCS_Lock(first, key, 3));
	register_again();
	printf("\nlost unlock:");
	PRINT_RESULT(NCS_Lock(first, key, 3));
	atomic_store(&loses_next, 1);
	PRINT_RESULT(NCS_UnLock(first, key, 3));
	register_again();
	printf("\nafterwards:");
	PRINT_RESULT(NCS_Lock(first, key, 3));
	printf("\n");
	NCS_Deregister(first);
}

int main(int count, char *arguments[])
{
	return run_ncs_test(count, arguments);
}
