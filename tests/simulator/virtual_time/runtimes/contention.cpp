// Two threads wait for a mutex of Abseil that is held for 10 ms. Prints the milliseconds until both have had it.
#include <chrono>
#include <cstdio>
#include <thread>

#include <absl/synchronization/mutex.h>
#include <link.h>
#include <sys/resource.h>

using namespace std::chrono;

static absl::Mutex mutex;

static void pass()
{
	mutex.Lock();
	mutex.Unlock();
}

static int contend(dl_phdr_info *, size_t, void *)
{
	mutex.Lock();
	std::thread first(pass), second(pass);
	std::this_thread::sleep_for(10ms);
	mutex.Unlock();
	first.join();
	second.join();
	return 1;
}

int main()
{
	const auto start = steady_clock::now();
	rlimit usual;
	getrlimit(RLIMIT_FSIZE, &usual);
	const rlimit nothing = { 0, usual.rlim_max };

	// The preload library may neither write a file nor take the dynamic linker's lock.
	setrlimit(RLIMIT_FSIZE, &nothing);
	dl_iterate_phdr(contend, nullptr);
	setrlimit(RLIMIT_FSIZE, &usual);
	std::printf("%.0f\n", duration<double, std::milli>(steady_clock::now() - start).count());
}
