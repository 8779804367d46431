#!/bin/bash
# The key progress_while_stopped judges `progress` before a program that a step has stopped continues.
# A node makes progress if the node AWAITED has a heartbeat, by default the node itself.
cat > s.toml << 'END'
progress = 'test $(($(date +%s) - $(tail -n 1 $QUORATE_SHARED_DIR/${AWAITED:-$QUORATE_NODE}))) -lt 3'
within = "3s"
settle = "4s"
stalls = false
cluster.nodes = 3
program = [{ command = 'while date +%s >> $QUORATE_SHARED_DIR/$QUORATE_NODE; do sleep 1; done' }]
expect.allow = ["no-connection"]
END
cat - s.toml <<< 'progress_while_stopped = true' > key.toml
stop_each() { search --scenario "$1" --runs 4 --steps 1 --operations sigstop; }

case_independent_nodes_pass() {
    passes stop_each key.toml
}

case_wait_for_stopped_node_fails_only_with_key() {
    AWAITED=1 passes stop_each s.toml
    AWAITED=1 fails stop_each key.toml
    has 'node = 1, signal = "STOP"'
}
