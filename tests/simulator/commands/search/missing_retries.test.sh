#!/bin/bash
# A search finds each call that a program does not repeat after CS_ERR_TRY_AGAIN.
cc retrier.c -lcpg -lcfg -o retrier
cat > s.toml << 'END'
progress = 'test -e $QUORATE_NODE_DIR/synced'
progress_while_ended = true
cluster.nodes = 3
program = [{ command = ["./retrier"], replaceable = true }]
END

case_correct_program_passes() {
    passes search --scenario s.toml --runs 30 --operations default,fault
}

case_initialize_meets_slow_start() {
    fails search --scenario s.toml -- ./retrier initialize
    has 'gives up initialize'
    has 'a corosync that starts slowly'
}

case_trackstart_is_refused() {
    fails search --scenario s.toml -- ./retrier trackstart
    has 'gives up trackstart'
}

case_multicast_after_merge_meets_flow_control() {
    fails search --scenario s.toml -- ./retrier merge
    has 'turn on flow control'
}

case_trackstop_meets_injected_fault() {
    fails search --scenario s.toml --operations default,fault,-flow_control -- ./retrier trackstop
    has "turn on the fault 'corosync_cfg_trackstop for long'"
}
