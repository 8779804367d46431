/* Refers to all functions, so that every one of them is bound at the start; prints what an
 * unknown handle gives with each. Compiles as C99 to C23 and as C++. */
#include <stdio.h>
#include <corosync/quorum.h>

int main(void)
{
	quorum_handle_t handle = 7;
	const void *context;
	int number;

	printf("%d", quorum_model_initialize(&handle, (quorum_model_t)3, NULL, NULL, NULL));
	printf(" %d", quorum_dispatch(handle, CS_DISPATCH_ALL));
	printf(" %d", quorum_fd_get(handle, &number));
	printf(" %d", quorum_getquorate(handle, &number));
	printf(" %d", quorum_trackstart(handle, CS_TRACK_CHANGES));
	printf(" %d", quorum_trackstop(handle));
	printf(" %d", quorum_context_get(handle, &context));
	printf(" %d", quorum_context_set(handle, NULL));
	printf(" %d\n", quorum_finalize(handle));
	return handle == 7 ? 0 : quorum_initialize(&handle, NULL, NULL);
}
