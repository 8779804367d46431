/* Registers repeatedly while corosync's services send random faults. */
#include "resources.h"
#include "rounds.h"

#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>
#include <ncssdk.h>

#define WARM_UP 50
/* The library's threads end with the last handle. */
#define THREADS 1

static void ignore(NCS_HANDLE Handle, UINT32 GroupEpoch, UINT32 Members, UINT32 FailedMask,
		   UINT32 MasterMask)
{
	(void)Handle, (void)GroupEpoch, (void)Members, (void)FailedMask, (void)MasterMask;
}

int main(int count, char **arguments)
{
	int counted = count == 2 ? atoi(arguments[1]) : 0;
	struct resources before = {0};
	int failed = 0;

	alarm(time_limit());
	for (int i = 0; i < WARM_UP + counted; i++) {
		NCS_HANDLE handle;
		UINT32 epoch, members;

		if (i == WARM_UP) {
			before = at_rest(THREADS);
		}
		if (NCS_Register("hostile", ignore, &handle) != NCS_SUCCESS) {
			failed++;
			continue;
		}
		NCS_Query_Epoch(handle, &epoch, &members);
		if (NCS_Deregister(handle) != NCS_SUCCESS) {
			printf("not deregistered\n");
		}
		/* Or the next round would use the same connections. */
		at_rest(THREADS);
	}
	fprintf(stderr, "%d of %d rounds failed\n", failed, WARM_UP + counted);
	printf("%s failed, ", failed == 0 ? "none" : "some");
	at_rest(THREADS);
	print_lost(&before);
	return 0;
}
