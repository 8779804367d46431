/*
 * Registers a quorum device with QUORATE_TIMEOUT_MS=2000: first while another node keeps the token, then while the
 * daemon is stopped.
 */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "common.h"
#include "rounds.h"
#include "test.h"

static votequorum_handle_t handle;
static cs_error_t result;
static atomic_bool has_returned;

static void *register_device(void *unused)
{
	result = votequorum_qdevice_register(handle, "device");
	has_returned = true;
	return unused;
}

/* Gives the order that removes the obstacle after twice the timeout. */
static void register_with(const char *obstacle, const char *order)
{
	pthread_t thread;
	bool waits;

	has_returned = false;
	pthread_create(&thread, NULL, register_device, NULL);
	sleep(4);
	waits = !has_returned;
	daemon_order(order);
	pthread_join(thread, NULL);
	printf("%s: %s%s\n", obstacle, waits ? "waits, then " : "", cs_error_name(result));
}

int main(void)
{
	start();
	alarm(time_limit());
	if (votequorum_initialize(&handle, NULL) != CS_OK) {
		return 1;
	}
	register_with("no token", "release the token");
	daemon_order("stop");
	register_with("stopped daemon", "continue");
	return 0;
}
