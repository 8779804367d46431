// A C++ exception leaves a callback through ncs_dispatch(), and nothing is lost.
#include <cstdio>
#include <exception>
#include <stdexcept>
#include <unistd.h>
#include "ncs_return.h"
#include "rounds.h"

static int callbacks;

static void throwing(NCS_HANDLE, UINT32, UINT32, UINT32, UINT32)
{
	if (++callbacks == 1) {
		throw std::runtime_error("thrown in a callback");
	}
}

int main()
{
	NCS_HANDLE one = 0, other = 0;
	int fd = -1;

	alarm(time_limit());
	std::printf("%s", ncs_return_name(ncs_fd_get(0, &fd)));
	std::printf(" %s", ncs_return_name(NCS_Register("exception", throwing, &one)));
	std::printf(" %s", ncs_return_name(NCS_Register("exception", throwing, &other)));
	try {
		ncs_dispatch(0, NCS_DISPATCH_ALL);
	} catch (const std::exception &error) {
		std::printf(" caught: %s,", error.what());
	}
	std::printf(" %s", ncs_return_name(ncs_dispatch(0, NCS_DISPATCH_ALL)));
	std::printf(" %d", callbacks);
	// Waits for callbacks that run: the one that threw is not taken for one.
	std::printf(" %s", ncs_return_name(NCS_Deregister(one)));
	std::printf(" %s\n", ncs_return_name(NCS_Deregister(other)));
	return 0;
}
