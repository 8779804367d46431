/*
 * Uses memory after "free", or has an "overflow" of an integer, as its argument says. Then it waits. With "free-and-stall",
 * the report never gets past its first line.
 */
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int stalls;

/* The sanitizers call this for all that they print. */
void __sanitizer_on_print(const char *text)
{
    if (stalls && strstr(text, "ERROR: ") != NULL) {
        pause();
    }
}

int main(int argc, char **argv)
{
    volatile int *volatile number = malloc(sizeof(int));

    *number = INT_MAX;
    stalls = strcmp(argv[argc - 1], "free-and-stall") == 0;
    if (stalls || strcmp(argv[argc - 1], "free") == 0) {
        free((void *)number);
        *number = 0;
    }
    if (strcmp(argv[argc - 1], "overflow") == 0) {
        *number += 1;
    }
    return pause();
}
