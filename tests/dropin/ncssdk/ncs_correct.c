/* A correct program, for ThreadSanitizer and valgrind. Two threads count under a cluster-wide lock. */
#include "ncs_common.h"

static int counter;

static void *count_under_lock(void *unused)
{
	NCS_HANDLE handle = registered(ignore);

	for (int round = 0; round < 10 && NCS_Lock(handle, key, 3) == NCS_SUCCESS; round++) {
		counter++;
		NCS_UnLock(handle, key, 3);
	}
	NCS_Deregister(handle);
	return unused;
}

TEST_PART(count_and_deregister)
{
	for (int round = 0; round < 2; round++) {
		pthread_t other = started(count_under_lock, NULL);

		count_under_lock(NULL);
		pthread_join(other, NULL);
	}
	printf("%d\n", counter);
}

int main(int count, char *arguments[])
{
	return run_ncs_test(count, arguments);
}
