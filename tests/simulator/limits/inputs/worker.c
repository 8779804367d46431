/* Forks a worker that ends in the way that the argument names, and then succeeds. */
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define IS(name) (strcmp(argv[1], name) == 0)

static int recurse(volatile int depth)
{
    return depth < 0 ? 0 : recurse(depth + 1) + depth;
}

static void raise_again(int number)
{
    signal(number, SIG_DFL);
    raise(number);
}

int main(int argc, char **argv)
{
    pid_t worker;

    if (IS("unawaited")) signal(SIGCHLD, SIG_IGN);
    if (IS("parent")) abort();
    if (IS("raises-again")) signal(SIGABRT, raise_again);
    worker = fork();
    if (worker == 0) {
        if (IS("null") || IS("unawaited")) *(volatile int *)NULL = 0;
        if (IS("abort")) abort();
        if (IS("overflow")) recurse(0);
        if (IS("exit")) exit(1);
        pause();
    }
    if (IS("killed")) kill(worker, SIGKILL);
    if (IS("aborted") || IS("raises-again")) kill(worker, SIGABRT);
    wait(NULL);
    return 0;
}
