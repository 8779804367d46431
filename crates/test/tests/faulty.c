/* Uses memory after "free", or has an "overflow" of an integer, as its argument says. Then it waits. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    volatile int *volatile number = malloc(sizeof(int));

    *number = INT_MAX;
    if (strcmp(argv[argc - 1], "free") == 0) {
        free((void *)number);
        *number = 0;
    }
    if (strcmp(argv[argc - 1], "overflow") == 0) {
        *number += 1;
    }
    return pause();
}
