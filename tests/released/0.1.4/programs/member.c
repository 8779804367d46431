/* Joins the group "plain" without any precaution, and stays. */
#include <corosync/cpg.h>

int main(void)
{
    struct cpg_name group = {5, "plain"};
    cpg_callbacks_t callbacks = {0};
    cpg_handle_t handle;

    if (cpg_initialize(&handle, &callbacks) == CS_OK && cpg_join(handle, &group) == CS_OK)
        cpg_dispatch(handle, CS_DISPATCH_BLOCKING);
    return 1;
}
