/*
 * longjmp() out of the library's stack frames. Their resources leak, as with the original; the handle
 * still works.
 */
#include "each_service.h"

#include <setjmp.h>

static sigjmp_buf target;

static void jump(void)
{
	siglongjmp(target, 1);
}

TEST(longjmp_out_of_callback)
{
	service_t service = opened();
	volatile bool jumped = false;

	on_event = jump;
	check_result(service_track(service), "track");
	if (sigsetjmp(target, 1) == 0) {
		service_dispatch(service);
	} else {
		jumped = true;
	}
	check(jumped, "jumped");
	on_event = NULL;
	check_result(service_track(service), "track again");
	check_result(service_dispatch(service), "dispatch again");
	check_usable(service);
}
