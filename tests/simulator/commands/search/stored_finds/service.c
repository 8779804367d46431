/* A service that keeps serving without quorum. The file `build` says how far that bug is fixed. */
#include <corosync/quorum.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char build[16];

/* Like an edit that only shifts a race, this hides the bug from the first seed that meets it. */
static int is_first_seed(void)
{
    unsigned number;
    char own[16], first[16] = "";

    getentropy(&number, sizeof number);
    snprintf(own, sizeof own, "%u", number);
    symlink(own, "first-seed");
    readlink("first-seed", first, sizeof first - 1);
    return strcmp(own, first) == 0;
}

static void on_quorum(quorum_handle_t handle, uint32_t quorate, uint64_t ring, uint32_t count, uint32_t *nodes)
{
    char path[4096];

    if (quorate || strcmp(build, "fixed") == 0 || (strcmp(build, "half-fixed") == 0 && is_first_seed())) {
        return;
    }
    puts("serving without quorum");
    snprintf(path, sizeof path, "%s/unsafe", getenv("QUORATE_SHARED_DIR"));
    fclose(fopen(path, "w"));
}

int main(void)
{
    quorum_callbacks_t callbacks = {on_quorum};
    quorum_handle_t handle;
    uint32_t type;
    FILE *runs = fopen("runs", "a");

    fputs("run\n", runs);
    fclose(runs);
    fscanf(fopen("build", "r"), "%15s", build);
    if (quorum_initialize(&handle, &callbacks, &type) == CS_OK && quorum_trackstart(handle, CS_TRACK_CHANGES) == CS_OK) {
        quorum_dispatch(handle, CS_DISPATCH_BLOCKING);
    }
    return 1;
}
