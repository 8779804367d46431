/* The names of cs_error_t, for what test programs print. */
#ifndef QUORATE_TESTS_CS_ERROR_H
#define QUORATE_TESTS_CS_ERROR_H

#include <corosync/corotypes.h>

static inline const char *cs_error_name(int error)
{
	static const struct {
		int error;
		const char *name;
	} names[] = {
#define NAME(error) {error, #error}
		NAME(CS_OK), NAME(CS_ERR_LIBRARY), NAME(CS_ERR_VERSION), NAME(CS_ERR_INIT),
		NAME(CS_ERR_TIMEOUT), NAME(CS_ERR_TRY_AGAIN), NAME(CS_ERR_INVALID_PARAM),
		NAME(CS_ERR_NO_MEMORY), NAME(CS_ERR_BAD_HANDLE), NAME(CS_ERR_BUSY),
		NAME(CS_ERR_ACCESS), NAME(CS_ERR_NOT_EXIST), NAME(CS_ERR_NAME_TOO_LONG),
		NAME(CS_ERR_EXIST), NAME(CS_ERR_NO_SPACE), NAME(CS_ERR_INTERRUPT),
		NAME(CS_ERR_NAME_NOT_FOUND), NAME(CS_ERR_NO_RESOURCES), NAME(CS_ERR_NOT_SUPPORTED),
		NAME(CS_ERR_BAD_OPERATION), NAME(CS_ERR_FAILED_OPERATION),
		NAME(CS_ERR_MESSAGE_ERROR), NAME(CS_ERR_QUEUE_FULL),
		NAME(CS_ERR_QUEUE_NOT_AVAILABLE), NAME(CS_ERR_BAD_FLAGS), NAME(CS_ERR_TOO_BIG),
		NAME(CS_ERR_NO_SECTIONS), NAME(CS_ERR_CONTEXT_NOT_FOUND),
		NAME(CS_ERR_TOO_MANY_GROUPS), NAME(CS_ERR_SECURITY),
#undef NAME
	};

	for (unsigned i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		if (names[i].error == error) {
			return names[i].name;
		}
	}
	return "unknown cs_error_t";
}

#endif
