/* caller ADDRESS: connects by a system call that the preload library does not see. */
#include <arpa/inet.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    struct sockaddr_in peer = {AF_INET, htons(700), {inet_addr(argv[argc - 1])}, {0}};

    if (syscall(SYS_connect, socket(AF_INET, SOCK_STREAM, 0), &peer, sizeof peer) == 0)
        return 0;
    perror("connect");
    return 1;
}
