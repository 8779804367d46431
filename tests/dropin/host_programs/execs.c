/* The process executes another program while the library is at work. */
#include "each_service.h"

static service_t called, dispatched;

static void execute(void)
{
	execl("/bin/sh", "sh", "-c", "exit 7", (char *)NULL);
}

static void dispatch_executing(void)
{
	service_t service = opened();

	on_event = execute;
	service_track(service);
	service_dispatch_blocking(service);
}

TEST(exec_in_callback)
{
	check(exited_with(in_child(dispatch_executing), 7), "exit status of the executed program");
}

static void *call_for_ever(void *unused)
{
	for (;;) {
		service_call(called);
	}
	return unused;
}

static void *dispatch_for_ever(void *unused)
{
	service_dispatch_blocking(dispatched);
	return unused;
}

static void execute_among_threads(void)
{
	called = opened();
	dispatched = opened();
	thread(call_for_ever, NULL);
	thread(dispatch_for_ever, NULL);
	usleep(5000);
	execute();
}

TEST(exec_while_threads_call)
{
	int right = 0;

	for (int i = 0; i < 20; i++) {
		right += exited_with(in_child(execute_among_threads), 7);
	}
	check(right == 20, "exit status of the executed program");
}
