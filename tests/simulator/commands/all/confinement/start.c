/* start FORM SCRIPT: clears the environment, and runs the script with this function of the C library. */
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <corosync/votequorum.h>

#define SHELL "/bin/sh"
#define IS(name) (strcmp(form, name) == 0)

/* Without a child: the process itself keeps its clock and its node. */
static int connect_itself(void)
{
    votequorum_handle_t handle;
    struct votequorum_info info;

    sleep(1000);
    if (votequorum_initialize(&handle, NULL) != CS_OK || votequorum_getinfo(handle, 0, &info) != CS_OK)
        return 1;
    printf("Total votes:      %u\n", info.total_votes);
    return 0;
}

int main(int argc, char **argv)
{
    if (argc != 3)
        return 2;
    const char *form = argv[1];
    char *script = argv[2], *words[] = {"sh", "-c", script, NULL};
    char *replaced[] = {"LD_PRELOAD=libm.so.6", "QUORATE_RUN_DIR=", NULL};
    pid_t child = -1;
    int status = 1;

    clearenv();
    if (IS("clearenv"))
        return connect_itself();
    if (IS("system"))
        return system(script) != 0;
    if (IS("popen"))
        return pclose(popen(script, "w")) != 0;
    if (IS("execl"))
        execl(SHELL, "sh", "-c", script, NULL);
    if (IS("execlp"))
        execlp("sh", "sh", "-c", script, NULL);
    if (IS("execle"))
        execle(SHELL, "sh", "-c", script, NULL, replaced);
    if (IS("execv"))
        execv(SHELL, words);
    if (IS("execvp"))
        execvp("sh", words);
    if (IS("execvpe"))
        execvpe("sh", words, replaced);
    if (IS("execve"))
        execve(SHELL, words, replaced);
    if (IS("fexecve"))
        fexecve(open(SHELL, O_RDONLY), words, replaced);
    if (IS("SYS_execve"))
        syscall(SYS_execve, SHELL, words, NULL);
    if (IS("SYS_execveat"))
        syscall(SYS_execveat, AT_FDCWD, SHELL, words, replaced, 0);
    if (IS("posix_spawn"))
        posix_spawn(&child, SHELL, NULL, NULL, words, replaced);
    if (IS("posix_spawnp"))
        posix_spawnp(&child, "sh", NULL, NULL, words, NULL);
    if (IS("vfork") && (child = vfork()) == 0) {
        execve(SHELL, words, replaced);
        _exit(1);
    }
    return waitpid(child, &status, 0) != child || status != 0;
}
