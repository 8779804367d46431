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

# The name, the exit status after signal N, a part of the output, and the arguments.
subcommands=(
    "run        |128+N|started       |run -q --pace real -- sh foreground"
    "run-daemon |128+N|is incomplete |run -q --pace real --stop-at-end --scenario long.toml -- sh background"
    "search     |128+N|interrupted   |search --duration 1h --jobs 1 --operations partition --node 1 -- sh -c touch\ ready;exec\ ./daemon"
    "exec       |128+N|started       |exec --name shells-$$ -- sh foreground"
    "serve      |0    |Serving       |serve -q --name shells-own-$$ --scenario service.toml"
    "record     |0    |              |record --log ready"
)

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

for row in "${subcommands[@]}"; do
    IFS='|' read -r name expected text line <<< "$row"
    # shellcheck disable=SC2162 # A backslash protects a space.
    read -a words <<< "$line"
    on_node=()
    [[ $name != record* ]] || on_node=(env "QUORATE_RUN_DIR=${node:?}")
    for way in pipe process_substitution nohup background_job terminal timeout closed_input ignored_sigchld; do
        echo "$name $way"
        rm -f ready typed
        "by_$way" "${on_node[@]}" quorate "${words[@]}"
        test "$status" = $((expected))
        [[ $name == record* ]] || has "${text%"${text##*[^ ]}"}"
    done
done

# A program of exec that handles a signal gets it, also if the caller ignores that signal.
cat > handler.py << 'END'
import pathlib, signal, sys, time
number = int(sys.argv[1])
signal.signal(number, lambda *_: sys.exit(7))
pathlib.Path("ready").touch()
time.sleep(600)
END
cat > sigwait.py << 'END'
import pathlib, signal, sys, time
number = int(sys.argv[1])
signal.pthread_sigmask(signal.SIG_BLOCK, [number])
pathlib.Path("ready").touch()
signal.sigwait([number])
time.sleep(0.5)
sys.exit(7)
END
for N in 1 2; do
    for program in handler.py sigwait.py; do
        echo "exec of $program for the ignored signal $N"
        rm -f ready
        nohup quorate exec --name "shells-$$" -- python3 $program $N &> out &
        signal_and_wait $!
        test "$status" = 7
    done
done

echo "exec in the background of a script that survives Ctrl-C"
rm -f ready typed
cat > peer << END
trap : INT
quorate exec --name shells-$$ -- sh foreground &
until test -e typed; do sleep 0.02; done
sleep 1; kill \$!; wait \$!
END
exits 143 python3 terminal.py bash peer

# Elsewhere, watch prints one page and exits.
rm -f ready typed out
python3 terminal.py quorate watch --name "shells-$$" &> out &
# Once watch draws, it handles Ctrl-C.
await test -s out
touch ready
wait $!
