/* Calls libvotequorum and libncssdk, with marks as in system_calls.c. */
#include <stdlib.h>
#include <unistd.h>
#include <corosync/votequorum.h>
#include <ncssdk.h>

#define MUST(condition) ((condition) ? (void)0 : exit(__LINE__))
#define COUNT(name, condition) (MUST(access(name, F_OK) != 0), MUST(condition), MUST(access("", F_OK) != 0))

static void on_change(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
	(void)handle, (void)epoch, (void)members, (void)failed, (void)master;
}

int main(void)
{
	struct votequorum_info info;
	votequorum_handle_t votequorum;
	NCS_HANDLE ncs;
	UINT32 epoch, members;

	MUST(votequorum_initialize(&votequorum, NULL) == CS_OK);
	MUST(NCS_Register("counted", on_change, &ncs) == NCS_SUCCESS);
	for (int round = 0; round < 20; round++) {
		COUNT("votequorum", votequorum_getinfo(votequorum, 0, &info) == CS_OK);
		COUNT("ncssdk", NCS_Query_Epoch(ncs, &epoch, &members) == NCS_SUCCESS);
	}
	return 0;
}
