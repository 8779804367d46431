/* Waits until another thread blocks, without relying on time. */
#ifndef QUORATE_TESTS_ASLEEP_H
#define QUORATE_TESTS_ASLEEP_H

#include <stdio.h>
#include <time.h>

/* Until the thread that has set `id` to its thread id sleeps in the kernel, or has set `is_over`. */
static inline void wait_asleep_or(const volatile int *id, const volatile int *is_over)
{
	struct timespec tick = {0, 1000000};
	char path[64], state = 0;

	while (state != 'S' && !*is_over) {
		FILE *file;

		nanosleep(&tick, NULL);
		if (*id == 0) {
			continue;
		}
		snprintf(path, sizeof(path), "/proc/self/task/%d/stat", *id);
		file = fopen(path, "r");
		if (file == NULL || fscanf(file, "%*d (%*[^)]) %c", &state) != 1) {
			state = 0;
		}
		if (file != NULL) {
			fclose(file);
		}
	}
}

static inline void wait_asleep(const volatile int *id)
{
	static const int never = 0;

	wait_asleep_or(id, &never);
}

#endif
