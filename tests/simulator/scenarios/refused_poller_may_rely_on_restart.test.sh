#!/bin/bash
# The program has no connection while corosync dies, and a starting corosync refuses its next one.
cc -x c - -o poller -lquorum << 'END'
#include <corosync/quorum.h>
#include <stdio.h>
#include <unistd.h>

int main(void)
{
    for (quorum_handle_t handle;; sleep(1)) {
        if (quorum_initialize(&handle, NULL, &(uint32_t){0}) != CS_OK)
            return puts("refused"), 1;
        quorum_finalize(handle);
    }
}
END
cat > restart.toml << 'END'
stalls = true
cluster.nodes = 3
program = [{ command = "./poller", nodes = 1, restart_after = "1s" }]
step = [{ after = "2500ms", restart = 1 }]
END
for seed in {1..8}; do
    passes quorate run -q --scenario restart.toml --seed "$seed"
    cat out >> all
done
has refused all
