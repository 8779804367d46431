/*
 * Each allocation of each function fails in turn, with all later ones. The function returns, and the connection still
 * works. The program replaces malloc() for the library.
 */
#include "each_service.h"
#include "failing.h"

static service_t service;

static int connect_and_close(int unused)
{
	service_t other;
	int result = service_open(&other);

	(void)unused;
	return result == SERVICE_OK ? service_close(other) : result;
}

static int call_function(int number)
{
	return service_function(service, number);
}

/* Returns the number of calls in which an allocation has failed. */
static long fail_each_allocation(int (*call)(int), int argument)
{
	for (long allocations = 0;; allocations++) {
		int result;

		failed = 0;
		countdown = allocations;
		result = call(argument);
		countdown = -1;
		if (failed == 0 || result != CS_ERR_NO_MEMORY) {
			check_result(result, "call");
		}
		if (failed == 0) {
			return allocations;
		}
	}
}

TEST(failed_allocations_return_no_memory)
{
	struct resources before = resources_held();

	is_of_program = 1;
	service = opened();
	check(fail_each_allocation(connect_and_close, 0) > 0, "allocations fail");
	check_result(service_track(service), "request an event");
	for (int number = 0; number < SERVICE_FUNCTIONS; number++) {
		fail_each_allocation(call_function, number);
	}
	check_usable(service);
	check_nothing_lost(&before);
}
