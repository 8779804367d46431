/* Makes /dev/shm small, read-only or unavailable, in a mount namespace. */
#ifndef QUORATE_TESTS_SHARED_MEMORY_H
#define QUORATE_TESTS_SHARED_MEMORY_H

#include <glob.h>
#include <sched.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* KiB that are used. */
static unsigned long shared_memory_used(void)
{
	struct statvfs now;

	statvfs("/dev/shm", &now);
	return (now.f_blocks - now.f_bfree) * now.f_frsize / 1024;
}

/* Corosync removes the rings of a connection some time after this process has closed it. */
static inline void wait_until_own_rings_are_removed(void)
{
	char pattern[64];
	glob_t rings;

	/* libqb names a directory by the daemon's pid, the client's pid, and a descriptor. */
	snprintf(pattern, sizeof(pattern), "/dev/shm/qb-*-%d-*-*/*", (int)getpid());
	while (glob(pattern, 0, NULL, &rings) == 0) {
		globfree(&rings);
		usleep(1000);
	}
}

/* KiB that there are. */
static unsigned long shared_memory_in_all(void)
{
	struct statvfs now;

	statvfs("/dev/shm", &now);
	return now.f_blocks * now.f_frsize / 1024;
}

static int resize_shared_memory(unsigned long kilobytes)
{
	char size[32];

	snprintf(size, sizeof(size), "size=%luk", kilobytes);
	return mount(NULL, "/dev/shm", NULL, MS_REMOUNT, size);
}

/* Lets this process, and the threads that it starts, have mounts of their own. */
static int have_own_mounts(void)
{
	return unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0;
}

/* Puts another one in its place, or itself, where nothing can be written. */
static int hide_shared_memory(int read_only)
{
	unsigned long flags = read_only ? MS_BIND : 0;
	const char *type = read_only ? NULL : "tmpfs";

	return mount(read_only ? "/dev/shm" : type, "/dev/shm", type, flags, NULL) == 0 &&
	       (!read_only ||
		mount(NULL, "/dev/shm", NULL, flags | MS_REMOUNT | MS_RDONLY, NULL) == 0);
}

#endif
