/*
 * Prints the votes that this test and its child see after quorate_use_node(). With "early" it loads libvotequorum and
 * connects before that call, with "late" afterwards.
 */
#include <dlfcn.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <corosync/votequorum.h>
#include <quorate.h>

#define CALL(library, function) ((__typeof__(&function))dlsym(library, #function))

static unsigned votes(void)
{
    void *library = dlopen("libvotequorum.so.8", RTLD_NOW);
    struct votequorum_info info = {0};
    votequorum_handle_t handle;

    if (library != NULL && CALL(library, votequorum_initialize)(&handle, NULL) == CS_OK) {
        CALL(library, votequorum_getinfo)(handle, 0, &info);
        CALL(library, votequorum_finalize)(handle);
    }
    return info.total_votes;
}

int main(int argc, char **argv)
{
    quorate_t *cluster;

    setvbuf(stdout, NULL, _IOLBF, 0);
    if (argc != 2) {
        return 2;
    }
    if (strcmp(argv[1], "child") == 0) {
        char name[64];

        /* The test waits for this child, and asks for no time. */
        usleep(1000);
        gethostname(name, sizeof(name));
        printf("child: %u votes, %s\n", votes(), name);
        return 0;
    }
    if (strcmp(argv[1], "early") == 0) {
        printf("before: %u votes\n", votes());
    }
    cluster = quorate_start(3);
    if (quorate_use_node(cluster, 2) != QUORATE_OK) {
        printf("%s\n", quorate_error_text());
        return 1;
    }
    printf("test: %u votes\n", votes());
    if (fork() == 0) {
        execl(argv[0], argv[0], "child", NULL);
        _exit(1);
    }
    wait(NULL);
    return quorate_stop(cluster);
}
