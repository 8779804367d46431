/* files write: changes files of the working directory in many ways, which ends after 32 s, and then sleeps.
 * files unseen: syncs files in ways that the simulation cannot follow, and then sleeps.
 * files fail: after a second, prints the result of each way to write or sync.
 */
#include <aio.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define MUST(call) ((call) < 0 ? err(1, "%s", #call) : (void)0)
#define SIZE 1200

static char data[SIZE];
static struct iovec all = { data, SIZE };

static int create(const char *name, int flags)
{
	int fd = open(name, O_RDWR | O_CREAT | O_TRUNC | flags, 0640);

	MUST(fd);
	return fd;
}

/* Two writes, of 100 and 1100 bytes. */
static int put(int fd, char byte)
{
	memset(data, byte, SIZE);
	MUST(write(fd, data, 100));
	MUST(write(fd, data, SIZE - 100));
	return fd;
}

static char *mapped(const char *name)
{
	int fd = create(name, 0);

	MUST(ftruncate(fd, SIZE));
	return memset(mmap(NULL, SIZE, PROT_WRITE, MAP_SHARED, fd, 0), 'n', SIZE);
}

static void write_files(void)
{
	static const char *const old[] = { "overwritten", "rewritten", "replaced", "removed", "dir/removed", "dir/from" };
	char link[32];
	FILE *stream;
	int fd;

	MUST(mkdir("dir", 0750));
	for (size_t i = 0; i < sizeof old / sizeof old[0]; i++)
		put(create(old[i], 0), 'o');
	put(create("aged", 0), 'n');
	mapped("aged-mapping");
	sleep(31);

	MUST(fsync(put(create("fsync", 0), 'n')));
	MUST(fdatasync(put(create("fdatasync", 0), 'n')));
	MUST(syscall(SYS_fsync, put(create("syscall", 0), 'n')));
	put(create("o_sync", O_SYNC), 'n');
	put(create("o_dsync", O_DSYNC), 'n');
	MUST(pwritev2(create("rwf_dsync", 0), &all, 1, 0, RWF_DSYNC));
	MUST(msync(mapped("msync"), SIZE, MS_SYNC));
	stream = fopen("stdio", "w");
	fwrite(data, 1, SIZE, stream);
	MUST(fflush(stream));
	MUST(fsync(fileno(stream)));
	MUST(mkdir("new", 0700));
	MUST(mkdir("new/deep", 0700));
	MUST(fsync(put(create("new/deep/file", 0), 'n')));
	MUST(fsync(fd = put(open(".", O_TMPFILE | O_RDWR, 0640), 'n')));
	snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
	MUST(linkat(AT_FDCWD, link, AT_FDCWD, "dir/tmpfile", AT_SYMLINK_FOLLOW));
	MUST(unlink("dir/removed"));
	MUST(rename("dir/from", "moved"));
	MUST(fsync(open("dir", O_RDONLY)));

	MUST(fsync(fd = put(create("appended", 0), 'o')));
	put(fd, 'n');
	put(create("unsynced", 0), 'n');
	put(open("overwritten", O_WRONLY), 'n');
	put(create("rewritten", 0), 'n');
	put(create("temporary", 0), 'n');
	MUST(rename("temporary", "replaced"));
	MUST(unlink("removed"));
	pause();
}

static void sync_unseen(void)
{
	static struct aiocb request;
	struct iocb submitted = { .aio_lio_opcode = IOCB_CMD_FSYNC }, *list = &submitted;
	aio_context_t context = 0;
	char pattern[] = "XXXXXX";
	FILE *stream;

	memset(data, 'n', SIZE);
	stream = fdopen(create("stdio-o_sync", O_SYNC), "w");
	setbuf(stream, NULL);
	fwrite(data, 1, SIZE, stream);
	request.aio_fildes = put(create("aio_fsync", 0), 'n');
	MUST(aio_fsync(O_SYNC, &request));
	dprintf(create("dprintf", O_DSYNC), "%.*s", SIZE, data);
	dprintf(create("hidden", O_DSYNC), "%.*s", SIZE, data);
	put(open("hidden", O_WRONLY), 'n');
	dprintf(mkostemp(pattern, O_SYNC), "%.*s", SIZE, data);
	MUST(rename(pattern, "mkostemp"));
	submitted.aio_fildes = put(create("io_submit", 0), 'n');
	if (syscall(SYS_io_setup, 1, &context) < 0 || syscall(SYS_io_submit, context, 1, &list) != 1)
		MUST(fsync(submitted.aio_fildes));
	pause();
}

#define SHOW(call) printf("%.*s %s\n", (int)strcspn(#call, "("), #call, (call) < 0 ? strerrorname_np(errno) : "ok")

static void fail(void)
{
	int fd = create("file", 0), from = put(create("source", 0), 'n'), outside = create("../shared/file", 0);
	FILE *streams[] = { fopen("stream", "w"), fopen("stream", "w") };
	char *mapping = mapped("mapping");
	int reserved = create("reserved", 0);
	off_t start = 0;

	MUST(fallocate(reserved, 0, 0, 65536));
	sleep(1);
	/* The first write may be short. */
	printf("first %zd\n", write(fd, data, SIZE));
	SHOW(write(fd, data, SIZE));
	SHOW(writev(fd, &all, 1));
	SHOW(pwrite(fd, data, SIZE, 0));
	SHOW(pwritev(fd, &all, 1, 0));
	SHOW(sendfile(fd, from, &start, SIZE));
	SHOW(copy_file_range(from, &start, fd, NULL, SIZE, 0));
	SHOW(fallocate(fd, 0, 0, SIZE));
	SHOW(fsync(fd));
	SHOW(fdatasync(open(".", O_RDONLY)));
	SHOW(syncfs(fd));
	fputs("text", streams[0]);
	fputs("text", streams[1]);
	SHOW(fflush(streams[0]));
	SHOW(fclose(streams[1]));
	printf("ferror %d\noutside %zd\n", ferror(streams[0]), write(outside, data, SIZE) + fsync(outside));
	SHOW(msync(mapping, SIZE, MS_SYNC));
	SHOW(fdatasync(reserved));
	SHOW(write(reserved, data, SIZE));
	sleep(5);
	printf("later %zd\n", write(fd, data, SIZE) + fsync(fd));
}

int main(int argc, char **argv)
{
	if (argc == 2 && strcmp(argv[1], "write") == 0)
		write_files();
	else if (argc == 2 && strcmp(argv[1], "unseen") == 0)
		sync_unseen();
	else
		fail();
	return 0;
}
