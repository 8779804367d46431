#!/bin/bash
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
options=(--scenario s.toml --runs 4 --steps 1 --operations sigstop)
AWAITED=1 exits 0 search "${options[@]}"
sed -i '1i progress_while_stopped = true' s.toml
exits 0 search "${options[@]}"
AWAITED=1 exits 123 search "${options[@]}"
has 'node = 1, signal = "STOP"'
