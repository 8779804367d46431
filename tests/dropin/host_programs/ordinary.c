/* Everything that an ordinary program does, also in sandboxes (sandboxes.rs). */
#include "each_service.h"

static int events;

static void count_event(void)
{
	events++;
}

static void use(void)
{
	service_t service = opened();

	on_event = count_event;
	check_result(service_call(service), "call");
	check_result(service_track(service), "track");
	check_result(service_dispatch(service), "dispatch");
	check(events == 1, "event");
	check_result(service_close(service), "close");
}

static void use_in_child(void)
{
	events = 0;
	use();
	exit(7);
}

static void dispatch_nothing(service_t service)
{
	for (int i = 0; i < 3; i++) {
		check_result(service_dispatch(service), "dispatch without events");
	}
}

/* Ours takes a shortcut after a dispatch that has found nothing. */
TEST(dispatch_after_idle_ones_notices_event_and_end)
{
	service_t service = opened(), closed = opened();

	on_event = count_event;
	dispatch_nothing(service);
	check_result(service_track(service), "track");
	check_result(service_dispatch(service), "dispatch");
	check(events == 1, "event");
	dispatch_nothing(closed);
	check_result(service_close(closed), "close");
	check(service_dispatch(closed) == CS_ERR_BAD_HANDLE, "dispatch after close");
	dispatch_nothing(service);
	daemon_order("kill");
	check(service_dispatch(service) == CS_ERR_LIBRARY, "dispatch without daemon");
}

TEST(ordinary_use)
{
	use();
	check(exited_with(in_child(use_in_child), 7), "exit status of a child that connects");
}
