#!/bin/bash
# `quorate ctl stop` gives the verdict of the served cluster.
# shellcheck disable=SC2016 # The programs expand their own variables.
ctl() { quorate ctl --name "verdict-$$" "$@"; }
serve() {
    printf 'cluster.nodes = %s\n' "$1" > served.toml
    printf '%s\n' "${@:2}" >> served.toml
    quorate serve --detach --name "verdict-$$" --owner $$ --pace manual --scenario served.toml > /dev/null
}

case_failed_expectation_fails() {
    serve 3 'step = [{ partition = [[1], [2, 3]], expect = { node = 1, quorate = true } }]'
    ctl advance 2m
    fails ctl stop
    has served.toml:2
}

case_two_quorate_partitions_fail_unless_scenario_permits_them() {
    for row in 'passes expect.violations="any"' 'fails expect.allow=[]'; do
        serve 3 "${row#* }"
        ctl partition 1 2,3
        ctl wait
        ctl setexpected 1 --on 1
        ctl wait
        "${row%% *}" ctl stop
    done
    has 'violations of the invariants'
}

case_crash_of_program_of_scenario_fails() {
    serve 1 'program = [{ command = ["sh", "-c", "sleep 1; kill -SEGV $$"] }]'
    ctl advance 1m
    fails ctl stop
    has SIGSEGV
}

case_crash_of_program_of_shell_fails_and_its_error_does_not() {
    serve 3
    dies_of SEGV quorate exec --name "verdict-$$" -- sh -c 'kill -SEGV $$'
    exits 1 quorate exec --name "verdict-$$" -- false
    fails ctl stop
    has 'node 1: sh was killed by SIGSEGV'
    lacks false
}

case_exit_code_judges_failed_program_as_in_run() {
    for row in 'fails 0' 'passes 3'; do
        serve 1 'program = [{ command = "sleep 1; exit 3", client = true }]' "expect.exit_code = ${row#* }"
        ctl advance 1m
        "${row%% *}" ctl stop
    done
    test ! -s out
}

case_slow_program_is_awaited_but_suspended_server_is_given_up() {
    echo "trap 'sleep 5; exit' TERM; touch began; while :; do sleep 1; done" > slow
    printf '%s\n' 'cluster.nodes = 1' "program = [{ command = ['sh', 'slow'], stop_timeout = '2m' }]" > slow.toml
    for signal in CONT STOP; do
        rm -f began
        quorate serve --name "verdict-$$" --pace real --scenario slow.toml > /dev/null &
        await test -e began
        kill -$signal $!
        QUORATE_TIMEOUT_MS=2000 ctl stop &> "after-$signal" || echo failed >> "after-$signal"
        kill -CONT $! 2> /dev/null || :
        kill $! 2> /dev/null || :
        wait
    done
    lacks failed after-CONT
    has 'no reply' after-STOP
}

# In about half of the rounds, the server sees the signal just before the subscription.
case_program_that_subscribes_during_stop_gets_time_to_read() {
    cc -o late late_subscriber.c -lquorum
    printf '%s\n' 'cluster.nodes = 1' 'program = [{ command = "./late" }]' > late.toml
    for _ in {1..8}; do
        passes sh -c 'SERVER=$$ exec quorate serve --name "verdict-$$" --scenario late.toml'
    done
}
