/* Measures the memory of connections. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include "driver.h"

static double field_of(const char *path, const char *field)
{
	FILE *file = fopen(path, "r");
	char line[256];
	double value = 0;

	while (file != NULL && fgets(line, sizeof(line), file) != NULL) {
		if (strncmp(line, field, strlen(field)) == 0) {
			value = strtod(line + strlen(field) + 1, NULL);
		}
	}
	if (file != NULL) {
		fclose(file);
	}
	return value;
}

/* Proportional set size (PSS). */
double own_memory(void)
{
	return field_of("/proc/self/smaps_rollup", "Pss:");
}

double tmpfs(void)
{
	struct statvfs about;

	if (statvfs("/dev/shm", &about) != 0) {
		perror("/dev/shm");
		exit(1);
	}
	return (double)(about.f_blocks - about.f_bfree) * (double)about.f_frsize / 1024;
}

void await_release(void)
{
	double before;

	do {
		before = tmpfs();
		usleep(100000);
	} while (tmpfs() != before);
}
