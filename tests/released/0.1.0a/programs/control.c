/* Sends each line of standard input to a control socket, and prints the reply. */
#include <assert.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>

int main(int count, char **arguments)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    static char line[1 << 20];
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    FILE *replies = fdopen(fd, "r");

    assert(count == 2);
    snprintf(address.sun_path, sizeof address.sun_path, "%s", arguments[1]);
    assert(connect(fd, (struct sockaddr *)&address, sizeof address) == 0);
    while (fgets(line, sizeof line, stdin)) {
        assert(dprintf(fd, "%s", line) > 0 && fgets(line, sizeof line, replies));
        fputs(line, stdout);
    }
    return 0;
}
