/* abstract listen|connect NAME: accepts or makes one connection on an abstract socket, and prints the result. */
#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

int main(int argc, char **argv)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct sockaddr *any = (struct sockaddr *)&address;
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);

    if (argc != 3)
        return 2;
    /* As libqb names its sockets: padded to the whole length. */
    snprintf(address.sun_path + 1, sizeof address.sun_path - 1, "%s", argv[2]);
    if (strcmp(argv[1], "connect") == 0) {
        int failed = connect(fd, any, sizeof address) != 0;
        puts(failed ? strerror(errno) : "connected");
        return failed;
    }
    if (bind(fd, any, sizeof address) != 0 || listen(fd, 1) != 0)
        return 1;
    puts("listening");
    fflush(stdout);
    return accept(fd, NULL, NULL) < 0;
}
