/* quorate_use_node() sets LD_PRELOAD, so that children with corosync's own libraries reach the node too. */
#include <assert.h>
#include <corosync/votequorum.h>
#include <quorate.h>
#include <stdlib.h>

int main(void)
{
    const char *arguments[] = {"--nodes", "2", NULL};
    quorate_t *cluster = quorate_start_with(arguments);
    votequorum_handle_t handle;
    struct votequorum_info info;

    assert(cluster && quorate_use_node(cluster, 2) == QUORATE_OK);
    assert(getenv("LD_PRELOAD"));
    assert(votequorum_initialize(&handle, NULL) == CS_OK);
    assert(votequorum_getinfo(handle, 0, &info) == CS_OK && info.node_id == 2);
    assert(votequorum_finalize(handle) == CS_OK);
    assert(quorate_stop(cluster) == QUORATE_OK);
    return 0;
}
