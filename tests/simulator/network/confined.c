/* confined ADDRESS: a worker, whose main thread has exited, calls a server under a seccomp filter. */
#include <arpa/inet.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

static void *call(void *address)
{
    struct sock_filter rules[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_bind, 1, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_fcntl, 0, 1),
        BPF_STMT(BPF_RET, SECCOMP_RET_KILL_PROCESS),
        BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog filter = {sizeof(rules) / sizeof(*rules), rules};
    struct sockaddr_in peer = {AF_INET, htons(700), {inet_addr(address)}, {0}};
    char byte = 'x';
    int fd;

    sleep(1);
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) ||
        (fd = socket(AF_INET, SOCK_STREAM, 0)) < 0 || connect(fd, (void *)&peer, sizeof peer) ||
        send(fd, &byte, 1, 0) != 1 || sleep(1) || recv(fd, &byte, 1, MSG_DONTWAIT) != 1) {
        perror("call");
        exit(1);
    }
    printf("echo: %c\n", byte);
    exit(0);
}

int main(int argc, char **argv)
{
    pthread_t worker;

    pthread_create(&worker, NULL, call, argv[argc - 1]);
    pthread_exit(NULL);
}
