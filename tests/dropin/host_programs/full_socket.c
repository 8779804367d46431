/*
 * The socket for notification bytes stays full, like that of a stopped daemon. Shows whether a call sleeps
 * or retries in a busy loop.
 */
#include "one_service.h"

#include <errno.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <sys/syscall.h>

static atomic_int full, returned;

ssize_t send(int fd, const void *bytes, size_t size, int flags)
{
	if (full && size == 1) {
		errno = EAGAIN;
		return -1;
	}
	return syscall(SYS_sendto, fd, bytes, size, flags, NULL, 0);
}

/* Half a second of processor time is more than the whole program takes otherwise. */
static void *watch(void *caller)
{
	struct timespec used = {0, 0}, tick = {0, 1000000};
	clockid_t clock;

	pthread_getcpuclockid(*(pthread_t *)caller, &clock);
	while (!returned && used.tv_sec == 0 && used.tv_nsec < 500000000) {
		nanosleep(&tick, NULL);
		clock_gettime(clock, &used);
	}
	printf("%s\n", returned ? "waited" : "spun");
	full = 0;
	return NULL;
}

TEST(getinfo_with_full_socket_returns_timeout,
     .original = "initialize CS_OK\nspun\ngetinfo CS_OK\n",
     .ours = "initialize CS_OK\nwaited\ngetinfo CS_ERR_TIMEOUT\n")
{
	votequorum_handle_t handle;
	struct votequorum_info info;
	pthread_t watcher, caller = pthread_self();
	cs_error_t result;

	setenv("QUORATE_TIMEOUT_MS", "2000", 1);
	printf("initialize %s\n", cs_error_name(REPEATED(votequorum_initialize(&handle, NULL))));
	full = 1;
	pthread_create(&watcher, NULL, watch, &caller);
	result = votequorum_getinfo(handle, 0, &info);
	returned = 1;
	pthread_join(watcher, NULL);
	printf("getinfo %s\n", cs_error_name(result));
}
