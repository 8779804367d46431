#!/bin/bash
# Crosses the subcommands that run for a while with the ways in which a shell starts and ends them.
# shellcheck disable=SC2317 # The functions are called by their names in the table.
build daemon
printf 'cluster.nodes = 3\nstep = [{ after = "1h", heal = true }]\n' > long.toml
printf 'cluster.nodes = 1\nprogram = [{ command = "touch ready; exec ./daemon" }]\n' > service.toml
echo 'echo started; quorate status > /dev/null; touch ready; exec sleep 600' > foreground
# The daemon has its own session, so a terminal's signal does not reach it.
echo 'setsid ./daemon & (sleep 1; touch ready; exec setsid sleep 600) &' > background
quorate serve --detach --name "shells-$$" --owner $$ > /dev/null
eval "$(quorate env --name "shells-$$" | sed -n 's/^export QUORATE_RUN_DIR/node/p')"

# Each way starts the command, sends it a signal, and sets N and status.
remember=(sh -c 'echo $$ > pid; exec "$@"' sh)

signal_and_wait() {
    await test -e ready
    kill "-$N" "${1:-$(cat pid)}"
    status=0
    wait $! || status=$?
}

by_pipe() {
    N=15
    (set -o pipefail; "${remember[@]}" "$@" 2>&1 | cat > out) &
    signal_and_wait
}

# The reader is a child of the command, and needs time after the end of its input.
by_process_substitution() {
    N=15
    rm -f out
    (exec "${remember[@]}" "$@" > >(cat > late; sleep 0.1; mv late out) 2>&1) &
    signal_and_wait
    timeout 60 sh -c 'until test -e out; do sleep 0.02; done'
}

by_nohup() {
    N=15
    nohup "${remember[@]}" "$@" &> out &
    await test -e ready
    kill -HUP $!
    sleep 0.3
    signal_and_wait
}

# The shell makes a background job ignore SIGINT.
by_background_job() {
    N=2
    "${remember[@]}" "$@" &> out &
    signal_and_wait
}

by_terminal() {
    N=2 status=0
    python3 terminal.py "$@" &> out || status=$?
}

# SIGALRM tells timeout that the time is over.
by_timeout() {
    timeout --preserve-status 1h "$@" &> out &
    N=14
    signal_and_wait $!
    N=15
}

by_closed_input() {
    N=15
    "${remember[@]}" "$@" <&- &> out &
    signal_and_wait
}

by_ignored_sigchld() {
    N=15
    "${remember[@]}" env --ignore-signal=CHLD "$@" &> out &
    signal_and_wait
}

# ends_in_every_way STATUS TEXT COMMAND...: STATUS may depend on the signal N, and TEXT is a part of the output.
ends_in_every_way() {
    for way in pipe process_substitution nohup background_job terminal timeout closed_input ignored_sigchld; do
        echo "$way"
        rm -f ready typed
        "by_$way" "${@:3}"
        test "$status" = $(($1))
        test -z "$2" || has "$2"
    done
}

case_run() {
    ends_in_every_way 128+N started quorate run -q --pace real -- sh foreground
}

case_run_of_daemon() {
    ends_in_every_way 128+N 'is incomplete' quorate run -q --pace real --stop-at-end --scenario long.toml -- sh background
}

case_search() {
    ends_in_every_way 128+N interrupted \
        quorate search --duration 1h --jobs 1 --operations partition --node 1 -- sh -c 'touch ready; exec ./daemon'
}

case_exec() {
    ends_in_every_way 128+N started quorate exec --name "shells-$$" -- sh foreground
}

case_serve() {
    ends_in_every_way 0 Serving quorate serve -q --name "shells-own-$$" --scenario service.toml
}

case_record() {
    ends_in_every_way 0 '' env "QUORATE_RUN_DIR=${node:?}" quorate record --log ready
}

case_watch_ends_at_ctrl_c_once_it_draws() {
    python3 terminal.py quorate watch --name "shells-$$" &> out &
    await test -s out
    touch ready
    wait $!
}
