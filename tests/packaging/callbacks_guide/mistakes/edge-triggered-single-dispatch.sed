# The program uses edge-triggered epoll but dispatches only one event for each wakeup.
# Message: with CS_DISPATCH_ALL
s|#include <string.h>|&\n#include <sys/epoll.h>|
s/quorum, CS_DISPATCH_ALL) != CS_OK/quorum, CS_DISPATCH_ONE_NONBLOCKING) == CS_ERR_LIBRARY/
s/if (connect_to_cluster()) {/&\n        int ep = epoll_create1(0);\n        struct epoll_event event = {.events = EPOLLIN | EPOLLET};\n        epoll_ctl(ep, EPOLL_CTL_ADD, ready[0].fd, \&event);\n        epoll_ctl(ep, EPOLL_CTL_ADD, ready[1].fd, \&event);/
s/poll(ready, 2,/epoll_wait(ep, \&event, 1,/
