#!/bin/bash
# An interrupted run ends, and never passes with checks that it has not made.
build daemon
printf 'cluster.nodes = 3\nstep = [{ at = "1s", restart = 3 }]\nsettle = "1s"\n' > short.toml
sed 's/at = "1s"/at = "1h"/' short.toml > long.toml
# The terminal delivers Ctrl-C some time after it was typed, and must not hit the last sleep.
# shellcheck disable=SC2016 # The program expands its own variable.
echo 'trap "echo caught; is_caught=1" INT; quorate status; touch ready; until test "$is_caught"; do sleep 0.1; done; sleep 3' > shell
with_ctrl_c() { python3 terminal.py quorate run -q --pace real --scenario "$1" -- sh "$2"; }

case_main_program_keeps_its_ctrl_c_and_run_goes_on() {
    passes with_ctrl_c short.toml shell
    has caught
}

case_ctrl_c_leaves_run_with_other_programs_or_properties_incomplete() {
    for more in 'program = [{ command = "./daemon" }]' 'invariant = "true"'; do
        rm -f ready typed
        cat - long.toml <<< "$more" > more.toml
        dies_of INT with_ctrl_c more.toml shell
        has 'the run is incomplete: SIGINT has ended it'
    done
}

case_complete_run_is_judged_in_spite_of_ctrl_c() {
    sed 's/quorate status; //' shell > never-connects
    fails with_ctrl_c short.toml never-connects
}

case_sighup_under_nohup_hides_no_misuse() {
    build resigner '' 'pause()'
    printf 'cluster.nodes = 3\nstep = [{ at = "2s", restart = 1 }]\nsettle = "1s"\n' > restart.toml
    nohup quorate run -q --pace real --stop-at-end --scenario restart.toml -- sh -c 'touch ready; exec ./resigner' &> printed &
    await test -e ready
    kill -HUP $!
    fails wait $!
}

case_program_that_ignores_signal_delays_end_only_by_its_time_to_stop() {
    quorate run -q --pace real -- sh -c 'trap "" INT; touch ready; exec sleep 600' &> printed &
    await test -e ready
    kill -INT $!
    dies_of INT wait $!
    has 'the programs had not ended' printed
}
