/* The process or a thread ends while the library is at work. */
#include "each_service.h"

static void exit_7(void)
{
	exit(7);
}

static void dispatch_exiting(void)
{
	service_t service = opened();

	on_event = exit_7;
	service_track(service);
	service_dispatch_blocking(service);
}

TEST(exit_in_callback)
{
	check(exited_with(in_child(dispatch_exiting), 7), "exit status");
}

static void *call_for_ever(void *service)
{
	for (;;) {
		service_call(*(service_t *)service);
	}
	return NULL;
}

static void *dispatch_for_ever(void *service)
{
	service_dispatch_blocking(*(service_t *)service);
	return NULL;
}

static void exit_among_threads(void)
{
	static service_t called, dispatched;

	called = opened();
	dispatched = opened();
	thread(call_for_ever, &called);
	thread(call_for_ever, &called);
	thread(dispatch_for_ever, &dispatched);
	usleep(5000);
	exit(7);
}

TEST(exit_while_threads_call)
{
	int right = 0;

	for (int i = 0; i < 20; i++) {
		right += exited_with(in_child(exit_among_threads), 7);
	}
	check(right == 20, "exit status");
}

static void exit_thread(void)
{
	pthread_exit(NULL);
}

TEST(pthread_exit_in_callback)
{
	struct resources before = resources_held();
	service_t service = opened();

	on_event = exit_thread;
	service_track(service);
	pthread_join(thread(dispatch_for_ever, &service), NULL);
	check(true, "thread ended");
	check_usable(service);
	check_nothing_lost(&before);
}
