/* Keeps a child at a breakpoint for ever, as a debugger does that waits for a command. */
#include <signal.h>
#include <stddef.h>
#include <sys/ptrace.h>
#include <unistd.h>

int main(void)
{
    if (fork() == 0) {
        ptrace(PTRACE_TRACEME, 0, NULL, NULL);
        raise(SIGTRAP);
    }
    return pause();
}
