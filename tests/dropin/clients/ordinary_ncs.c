/* Ordinary use of libncssdk, for user_namespace.rs. */
#include "test.h"

#include <semaphore.h>
#include <ncssdk.h>

static sem_t called;

static void on_change(NCS_HANDLE Handle, UINT32 GroupEpoch, UINT32 Members, UINT32 FailedMask,
		      UINT32 MasterMask)
{
	(void)Handle, (void)GroupEpoch, (void)Members, (void)FailedMask, (void)MasterMask;
	sem_post(&called);
}

int main(void)
{
	NCS_HANDLE handle;
	UINT32 epoch, members;

	alarm(time_limit());
	sem_init(&called, 0, 0);
	check(NCS_Register("sandbox", on_change, &handle) == NCS_SUCCESS, "register");
	check(sem_wait(&called) == 0, "callback");
	check(NCS_Query_Epoch(handle, &epoch, &members) == NCS_SUCCESS, "query");
	check(NCS_Lock(handle, "key", 3) == NCS_SUCCESS, "lock");
	check(NCS_UnLock(handle, "key", 3) == NCS_SUCCESS, "unlock");
	check(NCS_Deregister(handle) == NCS_SUCCESS, "deregister");
	return 0;
}
