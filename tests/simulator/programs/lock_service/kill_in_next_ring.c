/*
 * kill_in_next_ring COMMAND...: starts each shell command, and kills them all as soon as corosync has
 * installed a ring without node 2. That ring then still has to synchronize.
 */
#include <corosync/cmap.h>
#include <err.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

static void on_ring(cmap_handle_t map, cmap_track_handle_t track, int32_t event, const char *key,
                    struct cmap_notify_value new_value, struct cmap_notify_value old_value, void *children)
{
    int status;

    for (pid_t *child = children; *child; child++) {
        if (kill(*child, SIGKILL) < 0 || waitpid(*child, &status, 0) < 0 || !WIFSIGNALED(status))
            errx(1, "a command has ended before the new ring");
    }
    exit(0);
}

int main(int argc, char **argv)
{
    pid_t *children = calloc(argc, sizeof *children);
    cmap_track_handle_t track;
    cmap_handle_t map;

    if (cmap_initialize(&map) != CS_OK ||
        cmap_track_add(map, "runtime.members.2.status", CMAP_TRACK_MODIFY, on_ring, children, &track) != CS_OK)
        errx(1, "cannot watch the ring");
    for (int i = 1; i < argc; i++) {
        if ((children[i - 1] = fork()) == 0) {
            execl("/bin/sh", "sh", "-c", argv[i], NULL);
            _exit(127);
        }
    }
    cmap_dispatch(map, CS_DISPATCH_BLOCKING);
    return 1;
}
