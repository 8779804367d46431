/* Multicasts as much as corosync accepts. */
#include <corosync/cpg.h>
#include <unistd.h>

int main(void)
{
    static char message[60000];
    struct iovec part = {message, sizeof message};
    struct cpg_name group = {5, "flood"};
    cpg_callbacks_t none = {0};
    cpg_handle_t handle;

    if (cpg_initialize(&handle, &none) != CS_OK || cpg_join(handle, &group) != CS_OK)
        return 1;
    for (;; cpg_dispatch(handle, CS_DISPATCH_ALL)) {
        if (cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1) != CS_OK)
            usleep(1000);
    }
}
