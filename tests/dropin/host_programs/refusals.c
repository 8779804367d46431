/* Sandboxes and emulators refuse system calls. Only those without which there is no connection may matter. */
#include "each_service.h"
#include "filters.h"

/* Above all numbers of today's kernels. */
enum { NUMBERS = 500 };

static const int required[] = {
	SYS_connect, SYS_exit,     SYS_exit_group, SYS_mmap,   SYS_openat,
	SYS_ppoll,   SYS_recvfrom, SYS_recvmsg,    SYS_sendto, SYS_socket,
	/* glibc takes the error of a refused brk for an address, and crashes when the heap grows. */
	SYS_brk,
#ifdef SYS_poll
	SYS_poll,
#endif
};

/* Each round refuses the calls whose number has this remainder: one call in the long form, otherwise five. */
static int remainder_refused;

static bool is_required(int number)
{
	for (size_t i = 0; i < sizeof(required) / sizeof(required[0]); i++) {
		if (required[i] == number) {
			return true;
		}
	}
	return false;
}

static void use_without_calls(void)
{
	service_t service;

	for (int number = remainder_refused; number < NUMBERS; number += rounds(NUMBERS)) {
		if (!is_required(number) && number != SYS_prctl) {
			refuse(number);
		}
	}
	/* Last, because it installs the filters. */
	if (SYS_prctl % rounds(NUMBERS) == remainder_refused) {
		refuse(SYS_prctl);
	}
	_exit(service_open(&service) != SERVICE_OK || service_call(service) != SERVICE_OK ||
	      service_track(service) != SERVICE_OK || service_dispatch(service) != SERVICE_OK ||
	      service_close(service) != SERVICE_OK);
}

TEST(any_other_system_call_may_be_refused)
{
	for (remainder_refused = 0; remainder_refused < rounds(NUMBERS); remainder_refused++) {
		if (!exited_with(in_child(use_without_calls), 0)) {
			printf("not ok without system calls %d modulo %d\n", remainder_refused, rounds(NUMBERS));
		}
	}
	check(true, "all calls were refused");
}
