/* Looks up two nodes into separate buffers, and a third into a buffer that is too small. */
#include <errno.h>
#include <netdb.h>
#include <stdio.h>

int main(void)
{
    char buffers[3][200];
    struct hostent entries[3], *found;
    int error;

    if (gethostbyname_r("n1", &entries[0], buffers[0], sizeof buffers[0], &found, &error) != 0 ||
        gethostbyname_r("n2", &entries[1], buffers[1], sizeof buffers[1], &found, &error) != 0) {
        return 1;
    }
    int result = gethostbyname_r("n3", &entries[2], buffers[2], 2, &found, &error);
    printf("%s %s %s\n", entries[0].h_name, entries[1].h_name, result == ERANGE && !found ? "ERANGE" : "?");
    return 0;
}
