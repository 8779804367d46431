// Two threads wait for a mutex of Abseil that is held for 10 ms. Prints the milliseconds until both have had it.
#include <chrono>
#include <cstdio>
#include <thread>

#include <absl/synchronization/mutex.h>
#include <sys/resource.h>

static absl::Mutex mutex;

static void pass()
{
	mutex.Lock();
	mutex.Unlock();
}

int main()
{
	using namespace std::chrono;
	const auto start = steady_clock::now();
	// A sandbox may forbid the program to write any file.
	const rlimit nothing = {};

	setrlimit(RLIMIT_FSIZE, &nothing);
	mutex.Lock();
	std::thread first(pass), second(pass);
	std::this_thread::sleep_for(10ms);
	mutex.Unlock();
	first.join();
	second.join();
	std::printf("%.0f\n", duration<double, std::milli>(steady_clock::now() - start).count());
}
