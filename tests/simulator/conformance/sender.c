/*
 * Without an argument, connects once, and prints each message of a group. With "exit", "return",
 * "finalize" or "leave", sends 50 messages and then ends in that way.
 */
#include <corosync/cpg.h>
#include <err.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void print(cpg_handle_t cpg, const struct cpg_name *group, uint32_t node, uint32_t pid,
                  void *message, size_t size)
{
    dprintf(STDOUT_FILENO, "%.*s\n", (int)size, (char *)message);
}

int main(int argc, char **argv)
{
    cpg_callbacks_t callbacks = { .cpg_deliver_fn = argc > 1 ? NULL : print };
    struct cpg_name group = { 4, "last" };
    cpg_handle_t cpg;

    if (cpg_initialize(&cpg, &callbacks) != CS_OK)
        errx(1, "corosync has refused the connection");
    while (cpg_join(cpg, &group) == CS_ERR_TRY_AGAIN)
        usleep(10000);
    if (argc == 1)
        return cpg_dispatch(cpg, CS_DISPATCH_BLOCKING);

    struct iovec message = { argv[1], strlen(argv[1]) };
    cpg_dispatch(cpg, CS_DISPATCH_ONE);
    for (int i = 0; i < 50; i++) {
        while (cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &message, 1) == CS_ERR_TRY_AGAIN)
            usleep(10000);
    }
    if (strcmp(argv[1], "finalize") == 0)
        cpg_finalize(cpg);
    if (strcmp(argv[1], "leave") == 0)
        cpg_leave(cpg, &group);
    if (strcmp(argv[1], "return") == 0)
        return 0;
    _exit(0);
}
