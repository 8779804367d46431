#!/bin/bash
cc retrier.c -lcpg -lcfg -o retrier
cat > s.toml << 'END'
progress = 'test -e $QUORATE_NODE_DIR/synced'
progress_while_ended = true
cluster.nodes = 3
program = [{ command = ["./retrier"], replaceable = true }]
END
exits 0 search --scenario s.toml --runs 30 --operations default,fault
exits 123 search --scenario s.toml -- ./retrier initialize
has 'gives up initialize'
has 'a corosync that starts slowly'
exits 123 search --scenario s.toml -- ./retrier trackstart
has 'gives up trackstart'
exits 123 search --scenario s.toml -- ./retrier merge
has 'turn on flow control'
exits 123 search --scenario s.toml --operations default,fault,-flow_control -- ./retrier trackstop
has "turn on the fault 'corosync_cfg_trackstop for long'"
