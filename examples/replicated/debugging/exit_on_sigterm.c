/* Link this to a program without a handler for SIGTERM, so that gcov writes its counts at the end of a run. */
#include <signal.h>
#include <stdlib.h>

static void on_sigterm(int number)
{
    (void)number;
    exit(0);
}

__attribute__((constructor)) static void install(void)
{
    signal(SIGTERM, on_sigterm);
}
