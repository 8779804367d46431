#!/bin/bash
# requires: corosync/cpg.h
# Corosync never reorders the messages of one sender, so a delay of only some of them must not.
cc -w -include stdio.h -include corosync/cpg.h -x c - -o counter -lcpg << 'END'
static void print(cpg_handle_t cpg, const struct cpg_name *group, uint32_t node, uint32_t pid,
                  void *message, size_t size)
{
    printf("%.*s", (int)size, (char *)message);
}

int main(void)
{
    cpg_handle_t cpg;

    cpg_initialize(&cpg, &(cpg_callbacks_t){ .cpg_deliver_fn = print });
    cpg_join(cpg, &(struct cpg_name){ 1, "g" });
    cpg_dispatch(cpg, CS_DISPATCH_ONE);
    for (char *digit = "12345\n"; *digit; digit++)
        cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &(struct iovec){ digit, 1 }, 1);
    cpg_dispatch(cpg, CS_DISPATCH_BLOCKING);
}
END
cat > delay.toml << 'END'
cluster.nodes = 1
fault = [
    { function = "cpg_mcast_joined", nth = "1-2", delay = "1s" },
    { function = "cpg_mcast_joined", nth = 4, delay = "10ms" },
]
step = [{ after = "10s", expect = { quorate = true } }]
END
passes quorate run -q --scenario delay.toml --stop-at-end -- ./counter
has 12345
