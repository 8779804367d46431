/* store records|files COUNT: writes and syncs that many records of 4 KiB, to one file or each to its own. */
#include <err.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int main(int argc, char **argv)
{
	static char record[4096] = "record";
	char name[4096];

	if (argc != 3)
		errx(64, "usage: store records|files COUNT");
	for (int left = atoi(argv[2]); left > 0; left--) {
		snprintf(name, sizeof name, "%s/%d", getenv("QUORATE_NODE_DIR"), strcmp(argv[1], "files") == 0 ? left : 0);
		int fd = open(name, O_WRONLY | O_CREAT | O_APPEND, 0600);

		if (write(fd, record, sizeof record) != sizeof record || fsync(fd) < 0 || close(fd) < 0)
			err(1, "%s", name);
	}
	return 0;
}
