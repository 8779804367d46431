/*
 * The smallest test with libquorate.
 *
 * cc minimal_test.c $(pkg-config --cflags --libs quorate libvotequorum) -o minimal_test
 */
#include <corosync/votequorum.h>
#include <quorate.h>

int main(void)                          /* Does a program on node 1 see that it lost quorum? */
{
    quorate_t *cluster = quorate_start(3);
    struct votequorum_info info;
    votequorum_handle_t handle;

    quorate_use_node(cluster, 1);       /* this process now runs on node 1 */
    if (votequorum_initialize(&handle, NULL) != CS_OK) {
        return 1;
    }
    quorate_partition(cluster, "1 2,3");
    quorate_wait_idle(cluster, 10000);  /* timeout in milliseconds */
    if (votequorum_getinfo(handle, 0, &info) != CS_OK || info.flags & VOTEQUORUM_INFO_QUORATE) {
        return 1;
    }
    votequorum_finalize(handle);
    return quorate_stop(cluster);       /* 0 */
}
