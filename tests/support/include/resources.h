/* Counts descriptors, mapped rings, threads and memory, to find leaks. */
#ifndef QUORATE_TESTS_RESOURCES_H
#define QUORATE_TESTS_RESOURCES_H

#include <dirent.h>
#include <fcntl.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The count stops after this many closed descriptors in a row: open() returns the lowest free one. */
#define GAP 1024

/* Requires neither a descriptor nor memory: a program may have run out of both. */
static inline int descriptors(void)
{
	int count = 0;

	for (int fd = 0, closed = 0; closed < GAP; fd++) {
		if (fcntl(fd, F_GETFD) == -1) {
			closed++;
		} else {
			count++;
			closed = 0;
		}
	}
	return count;
}

/* The size of the address space in bytes. */
static inline unsigned long address_space(void)
{
	FILE *file = fopen("/proc/self/statm", "r");
	unsigned long pages = 0;

	if (file == NULL || fscanf(file, "%lu", &pages) != 1) {
		exit(1);
	}
	fclose(file);
	return pages * 4096;
}

/*
 * Bytes that printing keeps, and malloc: it counts what it has put aside for threads as used. A
 * session that is lost is more than that within two hundred of them.
 */
#define KEPT 65536

struct resources {
	int descriptors;
	int rings;
	size_t memory;
};

static inline int lines_with(const char *path, const char *text)
{
	FILE *file = fopen(path, "r");
	char line[512];
	int found = 0;

	while (fgets(line, sizeof(line), file) != NULL) {
		found += strstr(line, text) != NULL;
	}
	fclose(file);
	return found;
}

static inline struct resources resources_held(void)
{
	struct resources now = {descriptors(), lines_with("/proc/self/maps", "/qb-"), 0};

	now.memory = mallinfo2().uordblks;
	return now;
}

static inline void print_lost(const struct resources *before)
{
	struct resources now = resources_held();

	printf("lost: descriptors %d, rings %d, memory %s\n", now.descriptors - before->descriptors,
	       now.rings - before->rings,
	       now.memory <= before->memory + KEPT ? "none" : "some");
	if (now.memory > before->memory) {
		fprintf(stderr, "%zu bytes more than before\n", now.memory - before->memory);
	}
}

static inline int thread_count(void)
{
	DIR *tasks = opendir("/proc/self/task");
	int count = 0;

	for (struct dirent *entry; tasks != NULL && (entry = readdir(tasks)) != NULL;) {
		count += entry->d_name[0] != '.';
	}
	closedir(tasks);
	return count;
}

/*
 * Waits until at most this many threads are left, then counts. On a busy machine, libncssdk's
 * threads can end after the last deregistration has returned.
 */
static inline struct resources at_rest(int threads_left)
{
	while (thread_count() > threads_left) {
		usleep(1000);
	}
	return resources_held();
}

#endif
