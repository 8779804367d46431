/* Traces the process in its argument, and is late to see each signal and the exit, as gdb is on a busy machine. */
#include <stdlib.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    int status;

    if (argc != 2 || ptrace(PTRACE_SEIZE, atoi(argv[1]), 0, 0) != 0) {
        return 1;
    }
    for (;;) {
        usleep(300000);
        pid_t process = waitpid(-1, &status, __WALL);
        if (process < 0 || !WIFSTOPPED(status)) {
            return process < 0;
        }
        ptrace(PTRACE_CONT, process, 0, (long)WSTOPSIG(status));
    }
}
