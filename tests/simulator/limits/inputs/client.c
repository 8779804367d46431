/* Uses corosync in the way that its argument names, and prints how many calls it has needed. */
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define IS(name) (strcmp(argv[1], name) == 0)

int main(int argc, char **argv)
{
    quorum_handle_t quorum;
    cpg_handle_t cpg;
    uint32_t type;
    int quorate = 1, calls = 0;

    if (IS("poll") && quorum_initialize(&quorum, NULL, &type) == CS_OK) {
        while (quorum_getquorate(quorum, &quorate) == CS_OK && quorate) calls++;
    }
    if (IS("reconnect") || IS("retry")) {
        sleep(2);
        for (; cpg_initialize(&cpg, NULL) != CS_OK; calls++) {
            if (IS("retry")) usleep(100000);
        }
    }
    if (IS("send") && cpg_initialize(&cpg, NULL) == CS_OK) {
        cpg_join(cpg, &(struct cpg_name){1, "g"});
        sleep(2);
        for (; cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &(struct iovec){"m", 1}, 1) != CS_OK; calls++) {
            usleep(100000);
        }
        cpg_dispatch(cpg, CS_DISPATCH_ALL);
    }
    if (IS("serve") || IS("fail")) {
        if (cpg_initialize(&cpg, NULL) == CS_OK && IS("serve")) cpg_dispatch(cpg, CS_DISPATCH_BLOCKING);
        return 1;
    }
    printf("%d\n", calls);
    return 0;
}
