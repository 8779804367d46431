/* Prints lines with pauses between them, and ends by itself. */
#include <stdio.h>
#include <unistd.h>

int main(void)
{
    for (int line = 1; line <= 3; line++) {
        printf("line %d\n", line);
        sleep(1);
    }
    return 0;
}
