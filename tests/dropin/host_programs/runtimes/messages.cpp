// C++: a message of libcpg lives until its callback has been unwound, and does not leak.
#include <corosync/cpg.h>
#include <malloc.h>
#include <pthread.h>
#include <setjmp.h>
#include <ucontext.h>

#include <algorithm>
#include <functional>
#include <vector>
extern "C" {
#include "library.h"
#include "test.h"
}

static cpg_handle_t connection;
static std::vector<char> outgoing;
static std::function<void()> in_callback;
static int delivered, damaged;

// Reads the message when the callback ends, in whatever way.
struct LastReader {
	const char *bytes;
	size_t len;
	char filling = outgoing[0];

	~LastReader()
	{
		damaged += size_t(std::count(bytes, bytes + len, filling)) != outgoing.size();
	}
};

static void deliver(cpg_handle_t, const cpg_name *, uint32_t, uint32_t, void *message, size_t len)
{
	LastReader reader{static_cast<char *>(message), len};
	auto action = std::move(in_callback);

	delivered++;
	action();
}

static void join()
{
	cpg_callbacks_t callbacks = {deliver, nullptr};
	cpg_name group;

	group.length = snprintf(group.value, sizeof(group.value), "%d %d", getpid(), delivered);
	cpg_initialize(&connection, &callbacks);
	while (cpg_join(connection, &group) == CS_ERR_TRY_AGAIN) {
		usleep(1000);
	}
	cpg_dispatch(connection, CS_DISPATCH_ONE);
}

// Sends a new message, and runs the action in its callback.
static void receive_with(std::function<void()> action)
{
	iovec part = {outgoing.data(), outgoing.size()};
	const int before = delivered;

	in_callback = action;
	std::fill(outgoing.begin(), outgoing.end(), 'a' + delivered % 26);
	while (cpg_mcast_joined(connection, CPG_TYPE_AGREED, &part, 1) == CS_ERR_TRY_AGAIN) {
		usleep(1000);
	}
	while (delivered == before) {
		cpg_dispatch(connection, CS_DISPATCH_ONE);
	}
}

static void by_exception()
{
	try {
		receive_with([] { throw 1; });
	} catch (int) {
	}
}

static void by_jump()
{
	static jmp_buf target;

	if (setjmp(target) == 0) {
		receive_with([] { longjmp(target, 1); });
	}
}

static void *cancel_in_callback(void *)
{
	receive_with([] {
		pthread_cancel(pthread_self());
		pthread_testcancel();
	});
	return nullptr;
}

static void by_cancellation()
{
	pthread_t thread;

	pthread_create(&thread, nullptr, cancel_in_callback, nullptr);
	pthread_join(thread, nullptr);
}

static void by_exception_in_nested_dispatch()
{
	receive_with(by_exception);
}

static void by_finalize()
{
	receive_with([] { cpg_finalize(connection); });
	join();
}

static ucontext_t scheduler, suspended;
static std::vector<char> shared_stack(4 << 20);

static void start_coroutine(void (*body)())
{
	ucontext_t start;

	getcontext(&start);
	start.uc_stack = {shared_stack.data(), 0, shared_stack.size()};
	start.uc_link = &scheduler;
	makecontext(&start, body, 0);
	swapcontext(&scheduler, &start);
}

// As Python's greenlets do: while one callback is suspended, another handle is served on the same stack.
static void by_switch_of_coroutines()
{
	const cpg_handle_t first = connection;

	start_coroutine([] { receive_with([] { swapcontext(&suspended, &scheduler); }); });
	const std::vector<char> saved = shared_stack;

	join();
	start_coroutine([] { receive_with([] {}); });
	std::copy(saved.begin(), saved.end(), shared_stack.begin());
	swapcontext(&scheduler, &suspended);
	cpg_finalize(first);
}

static size_t heap()
{
	return mallinfo2().uordblks + mallinfo2().hblkhd;
}

static void check_leaving(void (*leave)(), const char *way)
{
	// A leak of one buffer in each round would be 4 MiB.
	const int times = 4;
	const size_t tolerance = 1500000;

	leave();
	const size_t before = heap();

	for (int round = 0; round < times; round++) {
		leave();
	}
	const bool leaks = heap() > before + tolerance;

	printf("%s %s, %zu bytes: %d damaged, leak %d\n", damaged || leaks ? "not ok" : "ok", way, outgoing.size(),
	       damaged, leaks);
}

int main()
{
	name_library("cpg_initialize");
	alarm(time_limit());
	// free() overwrites what it frees.
	mallopt(M_PERTURB, '#');
	join();
	for (size_t len : {64, 20000, 1100000}) {
		outgoing.resize(len);
		check_leaving(by_exception, "exception");
		check_leaving(by_jump, "jump");
		check_leaving(by_cancellation, "cancellation");
		check_leaving(by_exception_in_nested_dispatch, "nested exception");
		check_leaving(by_finalize, "finalize");
		check_leaving(by_switch_of_coroutines, "coroutines");
	}
}
