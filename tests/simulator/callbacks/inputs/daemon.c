/* Prints its arguments and each quorum callback, and never flushes. The tests vary it with -D. */
#include <corosync/votequorum.h>
#include <stdio.h>
#include <stdlib.h>

#ifndef FLAGS
#define FLAGS CS_TRACK_CHANGES
#endif
#ifndef CALLBACK
#define CALLBACK on_quorum
#endif
#ifndef AT_START
#define AT_START
#endif
#ifndef ON_LOSS
#define ON_LOSS
#endif

void on_quorum(votequorum_handle_t handle, uint64_t context, uint32_t quorate, uint32_t count,
               votequorum_node_t *nodes)
{
    printf("quorate %u\n", quorate);
    if (!quorate) {
        ON_LOSS;
    }
}

int main(int argc, char **argv)
{
    votequorum_callbacks_t callbacks = {.votequorum_quorum_notify_fn = CALLBACK};
    votequorum_handle_t handle;

    for (int i = 0; argc > 1 && i < argc; i++) {
        printf("<%s>\n", argv[i]);
    }
    AT_START;
    if (votequorum_initialize(&handle, &callbacks) == CS_OK &&
        votequorum_trackstart(handle, 0, FLAGS) == CS_OK) {
        votequorum_dispatch(handle, CS_DISPATCH_BLOCKING);
    }
    return 1;
}
