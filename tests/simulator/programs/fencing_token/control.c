/*
 * examples/ncs_worker.c, which also prints the result of NCS_Query_Epoch before each access to its
 * storage, and each record that the storage accepts. An access waits while the file $HELD_UP exists.
 */
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

static int checked_flock(int fd, int operation);
static ssize_t logged_pwrite(int fd, const void *record, size_t size, off_t offset);

#define flock(...) checked_flock(__VA_ARGS__)
#define pwrite(...) logged_pwrite(__VA_ARGS__)
#include "../../../../examples/ncs_worker.c"
#undef flock
#undef pwrite

static int checked_flock(int fd, int operation)
{
	UINT32 epoch, nodes;

	puts(NCS_Query_Epoch(group, &epoch, &nodes) == NCS_SUCCESS ? "query succeeds" : "query fails");
	while (getenv("HELD_UP") && access(getenv("HELD_UP"), F_OK) == 0)
		usleep(100000);
	return flock(fd, operation);
}

static ssize_t logged_pwrite(int fd, const void *record, size_t size, off_t offset)
{
	const UINT32 *fields = record;

	printf("stored %u %u\n", fields[0], fields[1]);
	return pwrite(fd, record, size, offset);
}
