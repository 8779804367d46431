/* What the programs have in common that wait for 3 s in one of several ways, and print how long that took by the clock.
 *
 * Usage: PROGRAM WAY, or PROGRAM --list. Ways whose names begin with "real_" take real time, and are not listed.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define SECONDS 3
#define CHECK(condition) check(condition, #condition)
#define WAIT(name) { #name, wait_##name }

struct wait {
	const char *name;
	void (*wait)(void);
};

static const struct timespec length = { SECONDS, 0 };

static inline void check(int holds, const char *condition)
{
	if (!holds) {
		printf("%s: %s\n", condition, strerror(errno));
		exit(1);
	}
}

static inline struct timespec in(clockid_t clock, int seconds)
{
	struct timespec time;

	clock_gettime(clock, &time);
	time.tv_sec += seconds;
	return time;
}

static inline long long ns_of(struct timespec time)
{
	return time.tv_sec * 1000000000LL + time.tv_nsec;
}

static inline long long now_ns(void)
{
	return ns_of(in(CLOCK_MONOTONIC, 0));
}

/* The list ends with an entry without a name. */
static inline int run_wait(const char *name, const struct wait *waits)
{
	for (; waits->name; waits++) {
		long long ns;

		if (strcmp(name, "--list") == 0 && strncmp(waits->name, "real_", 5) != 0)
			puts(waits->name);
		if (strcmp(name, waits->name) != 0)
			continue;
		ns = now_ns();
		waits->wait();
		ns = now_ns() - ns;
		printf("%lld.%03lld\n", ns / 1000000000, ns / 1000000 % 1000);
		return 0;
	}
	return strcmp(name, "--list") == 0 ? 0 : 64;
}
