/* Refers to four functions, but calls only quorum_finalize(). */
#include <corosync/quorum.h>

#include "library.h"
#include "test.h"

int main(int count, char **arguments)
{
	cs_error_t (*volatile address)(quorum_handle_t) = quorum_trackstop;

	(void)arguments, (void)address;
	name_library("quorum_initialize");
	if (count > 1) {
		quorum_trackstart(0, CS_TRACK_CURRENT);
	}
	check(quorum_finalize(0) == CS_ERR_BAD_HANDLE, "finalize");
	return 0;
}
