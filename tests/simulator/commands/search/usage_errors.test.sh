#!/bin/bash
# A mistake in the command line is a usage error, and never a find.
build daemon

# refused MESSAGE ARGUMENT...
refused() {
    is_refused quorate search "${@:2}"
    has "$1"
}

case_invalid_argument_is_named() {
    refused '--operations reboot' --operations reboot -- true
    refused 'requires a quorum device' --operations qdevice -- true
    refused 'requires [[program]]' --operations power_off -- true
    refused '--operations' --operations kill,-kill -- true
    refused 'typo' --operations -typo -- true
    refused 'as in 3/20' --shard 0/4 -- true
    refused 'as in 3/20' --shard 5/4 -- true
    refused '--finds' --finds a -o b -- true
    refused '--node 4: node 4 is not in the cluster' --node 4 -- true
    refused '--on 9: node 9 is not in the cluster' --on 9 -- true
    refused 'several nodes require a program' --node all
    refused '/nonexistent' --config /nonexistent -- true
    refused '/nonexistent' --scenario /nonexistent -- true
    refused 'unknown behaviour; expected corosync-3.2' --compat nothing -- true
    refused '--steps' --steps 0 -- true
    refused 'PROGRAM'
}

case_command_that_cannot_be_executed_is_no_find() {
    for words in '--invariant ./typo -- ./daemon' '--eventually ./daemon.c -- ./daemon' '--invariant typo -- ./daemon' \
        '-- ./typo' '--node all -- ./typo'; do
        # shellcheck disable=SC2086 # several words
        is_refused search --finds finds $words
        has 'cannot be executed'
        test "$(count_finds)" = 0
    done
}

case_interpreter_without_its_script_is_no_find() {
    for command in 'python3 typo.py' 'sh typo.sh' 'awk -f typo.awk'; do
        is_refused search --invariant "$command" -- ./daemon
        has 'cannot be executed'
    done
    is_refused search -- python3 typo.py
}

case_command_that_is_missing_only_after_violation_does_not_hide_it() {
    lease=\$QUORATE_NODE_DIR/lease
    build daemon "system(\"touch $lease\")"
    fails search --operations partition --invariant "test ! -e $lease || ./typo" -- ./daemon
}
