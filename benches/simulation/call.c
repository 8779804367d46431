/* Prints the mean nanoseconds of votequorum_getinfo, by the real clock. */
#include <stdio.h>
#include <time.h>
#include <corosync/votequorum.h>

enum { CALLS = 10000 };

static double now(void)
{
	struct timespec time;

	clock_gettime(CLOCK_MONOTONIC, &time);
	return time.tv_sec * 1e9 + time.tv_nsec;
}

int main(void)
{
	votequorum_handle_t handle;
	struct votequorum_info info;

	if (votequorum_initialize(&handle, NULL) != CS_OK)
		return 1;
	double start = now();
	for (int i = 0; i < CALLS; i++) {
		if (votequorum_getinfo(handle, 0, &info) != CS_OK)
			return 1;
	}
	printf("%f\n", (now() - start) / CALLS);
	return 0;
}
