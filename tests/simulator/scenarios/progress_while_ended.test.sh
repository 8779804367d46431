#!/bin/bash
# The key progress_while_ended judges `progress` before a program that a step has ended returns.
cc "$SOURCE/examples/quorumd/leaderd.c" -lcpg -o correct
cc -DBUG "$SOURCE/examples/quorumd/leaderd.c" -lcpg -o broken
cat > s.toml << 'END'
progress_while_ended = true
progress = 'printf "$QUORATE_NODE " >> asked; ! flock --nonblock $QUORATE_SHARED_DIR/leader true'
eventually = 'test $(corosync-cpgtool | wc -l) = 5'
cluster.nodes = 3
program = [{ command = 'exec ./$DAEMON $QUORATE_SHARED_DIR/leader', restart_after = "1s" }]
[[step]]
signal = { node = 1, signal = "KILL" }
END

case_correct_program_passes_and_is_asked_on_other_nodes() {
    DAEMON=correct passes quorate run --scenario s.toml
    test "$(cat asked)" = '2 3 '
}

case_missing_takeover_fails_only_with_key() {
    DAEMON=broken fails quorate run --scenario s.toml
    has progress
    DAEMON=broken passes quorate run --scenario <(sed 1d s.toml)
}

case_programs_return_if_rest_would_have_no_quorum() {
    printf '[[step]]\nafter = "1ms"\nsignal = { node = 2, signal = "TERM" }\n' >> s.toml
    DAEMON=broken passes quorate run --scenario s.toml
    test "$(cat asked)" = '1 2 3 '
}
