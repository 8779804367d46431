/* Prints what a process gets from the C library.
 *
 * Usage: process hostname | random | family | list FUNCTION COUNT
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK(condition) ((condition) ? (void)0 : (puts(#condition), exit(1)))

static void hostname(void)
{
	struct utsname names, raw;
	char name[65];

	CHECK(gethostname(name, sizeof name) == 0 && uname(&names) == 0 && syscall(SYS_uname, &raw) == 0);
	printf("%s %s %s %s\n", name, names.nodename, raw.nodename, names.sysname);
	CHECK(gethostname(name, strlen(name)) == -1 && errno == ENAMETOOLONG);
}

/* One line for each source. */
static void random_numbers(void)
{
	uint64_t numbers[8], *next = numbers;

	CHECK(getrandom(next++, 8, 0) == 8);
	CHECK(getrandom(next, 8, ~0u) == -1 && errno == EINVAL);
	CHECK(getentropy(next++, 8) == 0);
	CHECK(syscall(SYS_getrandom, next++, 8, 0) == 8);
	CHECK(read(open("/dev/urandom", O_RDONLY), next++, 8) == 8);
	CHECK(fread(next++, 8, 1, fopen("/dev/urandom", "r")) == 1);
#if __GLIBC_PREREQ(2, 36)
	arc4random_buf(next++, 8);
	*next++ = arc4random();
	*next++ = arc4random_uniform(1u << 31);
	CHECK(next[-1] < 1u << 31 && arc4random_uniform(1) == 0 && arc4random_uniform(0) == 0);
#endif
	while (next > numbers)
		printf("%016" PRIx64 "\n", *--next);
}

/* The numbers of twice 5 children, and of this process before and after it is replaced. */
static void family(char *self)
{
	char *arguments[] = { self, "random", NULL }, *empty[] = { NULL }, command[4096];
	pid_t child;

	snprintf(command, sizeof command, "'%s' random", self);
	for (int round = 0; round < 2; round++) {
		if (fork() == 0) {
			random_numbers();
			exit(0);
		}
		wait(NULL);
		if (fork() == 0)
			_exit(execv(self, arguments));
		wait(NULL);
		if (vfork() == 0) {
			execve(self, arguments, empty);
			_exit(1);
		}
		wait(NULL);
		CHECK(posix_spawn(&child, self, NULL, NULL, arguments, environ) == 0);
		wait(NULL);
		CHECK(system(command) == 0);
		clearenv();
	}
	random_numbers();
	execv(self, arguments);
}

#define TEN(n) a[n], a[n + 1], a[n + 2], a[n + 3], a[n + 4], a[n + 5], a[n + 6], a[n + 7], a[n + 8], a[n + 9]
#define FIFTY(n) TEN(n), TEN(n + 10), TEN(n + 20), TEN(n + 30), TEN(n + 40)
#define LIST "sh", "-c", "echo $MARK \"$@\"", "sh", FIFTY(0), FIFTY(50), FIFTY(100), FIFTY(150), FIFTY(200), FIFTY(250)

/* Lets a shell print $MARK and the numbers below `count`. */
static void list(const char *function, int count)
{
	char *a[300], *environment[] = { "MARK=passed", NULL };

	for (int i = 0; i < count; i++)
		CHECK(asprintf(&a[i], "%d", i) > 0);
	a[count] = NULL;
	a[count + 1] = (char *)environment;
	setenv("MARK", "inherited", 1);
	if (strcmp(function, "execl") == 0)
		execl("/bin/sh", LIST, NULL);
	if (strcmp(function, "execlp") == 0)
		execlp("sh", LIST, NULL);
	execle("/bin/sh", LIST, NULL, NULL);
	perror(function);
}

int main(int argc, char **argv)
{
	setbuf(stdout, NULL);
	if (argc == 4)
		list(argv[2], atoi(argv[3]));
	else if (strcmp(argv[1], "hostname") == 0)
		hostname();
	else if (strcmp(argv[1], "random") == 0)
		random_numbers();
	else
		family(argv[0]);
	return 0;
}
