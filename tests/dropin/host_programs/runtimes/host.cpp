// C++: exceptions pass through the library, and destructors call it when threads and the process end.
#define SERVICE "services/votequorum.h"
#include <atomic>
#include <stdexcept>
#include <thread>
extern "C" {
#include "../each_service.h"
}
#include <sys/time.h>

static void throw_in_callback()
{
	throw std::runtime_error("thrown in a callback");
}

static void exception_in_callback()
{
	struct resources before = resources_held();
	service_t service = opened();
	bool caught = false;

	on_event = throw_in_callback;
	service_track(service);
	try {
		service_dispatch(service);
	} catch (const std::runtime_error &) {
		caught = true;
	}
	check(caught, "exception passes through dispatch");
	on_event = nullptr;
	check_usable(service);
	check_nothing_lost(&before);
}

static void throw_in_handler(int)
{
	throw std::runtime_error("thrown in a signal handler");
}

// Has no exception table of its own, which would have no entry for most instructions.
__attribute__((noinline)) static void call_until_thrown(service_t service, int function)
{
	const struct itimerval soon = {{0, 0}, {0, 1 + rand() % 100}};

	setitimer(ITIMER_REAL, &soon, nullptr);
	for (;;) {
		service_function(service, function);
	}
}

static void exceptions_at_random_moments()
{
	service_t service = opened();
	struct sigaction action = {};
	int failed = 0;

	action.sa_handler = throw_in_handler;
	action.sa_flags = SA_NODEFER;
	sigaction(SIGALRM, &action, nullptr);
	for (int i = 0; i < 20 * SERVICE_FUNCTIONS; i++) {
		try {
			call_until_thrown(service, i % SERVICE_FUNCTIONS);
		} catch (const std::runtime_error &) {
			failed += service_call(service) != SERVICE_OK;
		}
	}
	check(failed == 0, "calls after each exception of a signal handler");
	check_result(service_close(service), "close afterwards");
}

static std::atomic<bool> is_connecting;

__attribute__((noinline)) static void connect_until_thrown()
{
	is_connecting = true;
	for (;;) {
		service_t service;

		service_open(&service);
		service_close(service);
	}
}

__attribute__((noinline)) static void overwrite_stack()
{
	volatile char bytes[16384];

	for (volatile char &byte : bytes) {
		byte = 0x41;
	}
}

static void *exit_after_exception(void *caught)
{
	try {
		connect_until_thrown();
	} catch (const std::runtime_error &) {
		++*static_cast<int *>(caught);
	}
	overwrite_stack();
	pthread_exit(nullptr);
}

// Nothing of the function may be in use when the thread exits.
static void threads_exit_after_exception_in_connect()
{
	const int times = rounds(200);
	int caught = 0;

	for (int i = 0; i < times; i++) {
		is_connecting = false;
		pthread_t connecting = thread(exit_after_exception, &caught);

		while (!is_connecting) {
			sched_yield();
		}
		usleep(rand() % 1000);
		pthread_kill(connecting, SIGALRM);
		pthread_join(connecting, nullptr);
	}
	check(caught == times, "threads exit after an exception in connect");
}

static std::atomic<int> closed;

struct Connection {
	service_t service = opened();

	~Connection()
	{
		closed += service_call(service) == SERVICE_OK && service_close(service) == SERVICE_OK;
	}
};

static void connect_for_thread()
{
	thread_local Connection connection;

	service_call(connection.service);
}

static void exit_with_static_connection()
{
	static Connection connection;

	std::atexit([] { _exit(closed == 1 ? 7 : 1); });
	static Connection later;
	exit(0);
}

int main()
{
	start();
	limit_time();
	exception_in_callback();
	exceptions_at_random_moments();
	threads_exit_after_exception_in_connect();
	std::thread(connect_for_thread).join();
	check(closed == 1, "destructor of a thread_local object calls and closes");
	closed = 0;
	check(exited_with(in_child(exit_with_static_connection), 7),
	      "destructor of a static object calls and closes");
}
