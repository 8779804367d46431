/* Calls every function of libquorate. */
#include <assert.h>
#include <quorate.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define OK(call) assert((call) == QUORATE_OK || !fputs(quorate_error_text(), stderr))
#define SETTLED(call) do { OK(call); OK(quorate_wait_idle(cluster, 600000)); } while (0)

int main(void)
{
    const char *arguments[] = {"--config", "scenarios/device.conf", NULL};
    quorate_t *cluster = quorate_start(3);
    quorate_node_t node;
    uint32_t members[3];
    uint64_t before, after;
    size_t count;
    char directory[4096];

    assert(cluster);
    SETTLED(quorate_partition(cluster, "1 2,3"));
    assert(quorate_is_quorate(cluster, 1) == 0 && quorate_is_quorate(cluster, 2) == 1);
    OK(quorate_get_members(cluster, 3, members, 3, &count));
    assert(count == 2 && members[0] == 2 && members[1] == 3);
    SETTLED(quorate_heal(cluster));
    OK(quorate_kill(cluster, 3));
    SETTLED(quorate_step(cluster));
    assert(quorate_kill(cluster, 3) == QUORATE_ERR_STATE && quorate_kill(cluster, 4) == QUORATE_ERR_INVALID);
    assert(strstr(quorate_error_text(), "node 4"));
    SETTLED(quorate_do(cluster, "ring_seq = { node = 3, seq = 96 }"));
    SETTLED(quorate_up(cluster, 3));
    SETTLED(quorate_restart(cluster, 2));
    SETTLED(quorate_pause(cluster, 2));
    SETTLED(quorate_resume(cluster, 2));
    SETTLED(quorate_set_votes(cluster, 1, 2));
    SETTLED(quorate_set_expected(cluster, 1, 5));
    OK(quorate_get_node(cluster, 1, &node));
    assert(node.node_id == 1 && node.running == QUORATE_UP && node.is_quorate && node.members == 3);
    assert(node.ring_id.nodeid == 1 && node.ring_id.seq > 96 && node.node_votes == 2 && node.flags == 2);
    assert(node.node_expected_votes == 5 && node.highest_expected == 5 && node.total_votes == 4 && node.quorum == 3);
    SETTLED(quorate_leave(cluster, 3));
    OK(quorate_set_key(cluster, 1, "test.key", "text"));
    OK(quorate_get_time_us(cluster, &before));
    OK(quorate_advance_ms(cluster, 5));
    OK(quorate_get_time_us(cluster, &after));
    assert(after == before + 5000);
    assert(quorate_wait_connected(cluster, 1, 1, 1) == QUORATE_ERR_TIMEOUT);
    OK(quorate_run_dir(cluster, 2, directory, sizeof directory));
    OK(quorate_use_node(cluster, 2));
    assert(strcmp(getenv("QUORATE_RUN_DIR"), directory) == 0);
    OK(quorate_stop(cluster));
    assert(quorate_heal(cluster) == QUORATE_ERR_HANDLE);

    cluster = quorate_start_with(arguments);
    assert(cluster);
    SETTLED(quorate_qdevice_vote(cluster, 1, 1));
    OK(quorate_get_node(cluster, 1, &node));
    assert(node.total_votes == 4);
    SETTLED(quorate_qdevice_stop(cluster, 1));
    SETTLED(quorate_qdevice_vote(cluster, 2, 0));
    SETTLED(quorate_qdevice_unregister(cluster, 2));
    SETTLED(quorate_reload(cluster, "scenarios/device.conf"));
    OK(quorate_stop(cluster));
    return 0;
}
