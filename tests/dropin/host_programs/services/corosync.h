/* What the client libraries of corosync have in common. */
#include <corosync/corotypes.h>
#include "cs_error.h"

#ifndef UNUSED
#define UNUSED __attribute__((unused))
#endif

#define SERVICE_OK CS_OK
#define result_name cs_error_name

/* What a broken connection would return. */
UNUSED static bool is_answer(cs_error_t result)
{
	return result != CS_ERR_LIBRARY && result != CS_ERR_BAD_HANDLE && result != CS_ERR_TIMEOUT;
}
