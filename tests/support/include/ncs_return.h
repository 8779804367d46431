/* The names of NCS_RETURN, for what test programs print. */
#ifndef QUORATE_TESTS_NCS_RETURN_H
#define QUORATE_TESTS_NCS_RETURN_H

#include <ncssdk.h>

static inline const char *ncs_return_name(NCS_RETURN code)
{
	switch (code) {
#define NAME(code) case code: return #code
		NAME(NCS_SUCCESS);
		NAME(NCS_FAILURE);
		NAME(NCS_BAD_PARAMETER);
		NAME(NCS_NOT_SUPPORTED);
		NAME(NCS_NO_RESOURCES);
		NAME(NCS_TRYLOCK_HELD);
		NAME(NCS_ALLOC_ERROR);
		NAME(NCS_UNKNOWN);
		NAME(NCS_NOT_MEMBER);
		NAME(NCS_BAD_HANDLE);
		NAME(NCS_TIMED_OUT);
#undef NAME
	}
	return "unknown NCS_RETURN";
}

#endif
