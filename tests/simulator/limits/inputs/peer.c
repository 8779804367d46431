/*
 * peer tcp|brief|udp HOST PORT [chroot|sandbox]
 *
 * Listens at port 7000 plus its node. On node 1 it also sends a byte every second to HOST and PORT:
 * on one connection, on a new connection each time, or as a datagram. Prints each byte that arrives.
 */
#include "filters.h"

#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    int node = atoi(getenv("QUORATE_NODE")), out = -1;
    int kind = strcmp(argv[1], "udp") == 0 ? SOCK_DGRAM : SOCK_STREAM;
    struct sockaddr_in own = {AF_INET, htons(7000 + node)};
    struct pollfd in[2] = {{socket(AF_INET, kind, 0), POLLIN}, {-1, POLLIN}};
    struct addrinfo hints = {.ai_socktype = kind}, *to;
    char byte;

    setsockopt(in[0].fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    if (bind(in[0].fd, (void *)&own, sizeof own) != 0) {
        return 2;
    }
    listen(in[0].fd, 8);
    if (kind == SOCK_DGRAM && (sendto(in[0].fd, "x", 1, 0, (void *)8, sizeof own) >= 0 || errno != EFAULT)) {
        return 4;
    }
    if (argc > 4 && strcmp(argv[4], "chroot") == 0 && chroot(".") != 0) {
        return 3;
    }
    for (;;) {
        int ready = poll(in, 2, 1000);

        if (in[1].revents || (in[0].revents && kind == SOCK_DGRAM)) {
            if (read(in[kind == SOCK_STREAM].fd, &byte, 1) == 1) {
                dprintf(1, "arrived\n");
            } else {
                close(in[1].fd);
                in[1].fd = -1;
            }
        } else if (in[0].revents) {
            in[1].fd = accept(in[0].fd, NULL, NULL);
        } else if (ready == 0 && node == 1 && getaddrinfo(argv[2], argv[3], &hints, &to) == 0) {
            if (argc > 4 && strcmp(argv[4], "sandbox") == 0) {
                forbid(SYS_openat);
                forbid(SYS_bind);
            }
            if (out < 0 && (out = socket(to->ai_family, kind, 0)) >= 0 && kind == SOCK_STREAM) {
                connect(out, to->ai_addr, to->ai_addrlen);
            }
            sendto(out, "x", 1, MSG_NOSIGNAL, kind == SOCK_DGRAM ? to->ai_addr : NULL, to->ai_addrlen);
            if (strcmp(argv[1], "brief") == 0) {
                close(out);
                out = -1;
            }
            freeaddrinfo(to);
        }
    }
}
