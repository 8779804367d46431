/* A shared object that calls a function of libcorosync_common, but links libvotequorum only. */
#include <corosync/votequorum.h>

const char *error_text(void);

const char *error_text(void)
{
	return cs_strerror(votequorum_finalize(7));
}
