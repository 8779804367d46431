#!/bin/bash
ctl() { quorate ctl --name "verdict-$$" "$@"; }
serve() {
    printf 'cluster.nodes = %s\n' "$1" > served.toml
    printf '%s\n' "${@:2}" >> served.toml
    quorate serve --detach --name "verdict-$$" --owner $$ --pace manual --scenario served.toml > /dev/null
}

serve 3 'step = [{ partition = [[1], [2, 3]], expect = { node = 1, quorate = true } }]'
ctl advance 2m
exits 123 ctl stop
has served.toml:2

# A script may provoke two quorate partitions, unless its scenario has ruled them out.
for row in '0 expect.allow=[]' '123 expect.violations=0'; do
    serve 3 "${row#* }"
    ctl partition 1 2,3
    ctl wait
    ctl setexpected 1 --on 1
    ctl wait
    exits "${row%% *}" ctl stop
    has 'violations of the invariants'
done

# The shell has the status of a program that it has started, but may not have looked at it.
serve 3
# shellcheck disable=SC2016 # The inner shell expands it.
exits 139 quorate exec --name "verdict-$$" -- sh -c 'kill -SEGV $$'
exits 1 quorate exec --name "verdict-$$" -- false
exits 0 ctl stop
has 'warning: node 1: sh: it was killed by SIGSEGV'
lacks false

# The key exit_code judges a program that has failed, as in a run.
for row in '123 0' '0 3'; do
    serve 1 'program = [{ command = "sleep 1; exit 3", client = true }]' "expect.exit_code = ${row#* }"
    ctl advance 1m
    exits "${row%% *}" ctl stop
done
test ! -s out

# A program may take longer to stop than a reply may take, but a suspended server is given up.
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
