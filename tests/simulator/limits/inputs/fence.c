/* Makes the call that its argument names, and prints the result. No call has valid arguments. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/reboot.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timex.h>
#include <time.h>
#include <unistd.h>

#define CALL(name, call) if (strcmp(argv[1], name) == 0) puts((call) < 0 ? strerror(errno) : "done")

int main(int argc, char **argv)
{
    struct timespec invalid = {0, -1};

    CALL("reboot", reboot(77));
    CALL("SYS_reboot", syscall(SYS_reboot, 0, 0, 77, NULL));
    CALL("clock_settime", clock_settime(CLOCK_REALTIME, &invalid));
    CALL("SYS_clock_settime", syscall(SYS_clock_settime, CLOCK_REALTIME, &invalid));
    CALL("settimeofday", settimeofday(&(struct timeval){0, -1}, NULL));
    CALL("adjtime", adjtime(&(struct timeval){1L << 40, 0}, NULL));
    CALL("adjtimex", adjtimex(&(struct timex){.modes = ADJ_TICK}));
    CALL("read_clock", adjtimex(&(struct timex){0}));
    CALL("open", open(argv[2], O_WRONLY));
    CALL("SYS_openat", syscall(SYS_openat, AT_FDCWD, argv[2], O_RDONLY));
    CALL("fopen", fopen(argv[2], "a") ? 0 : -1);
    return 0;
}
