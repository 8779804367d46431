#!/bin/bash
build daemon
build resigner '' 'pause()'
printf 'cluster.nodes = 3\nstep = [{ at = "2s", restart = 1 }]\nsettle = "1s"\n' > restart.toml
printf 'cluster.nodes = 3\nstep = [{ at = "1s", restart = 3 }]\nsettle = "1s"\n' > remote.toml

# A main program keeps its Ctrl-C, as a shell does, and the run goes on.
echo 'trap "echo caught" INT; quorate status; touch ready; until test -e typed; do sleep 0.1; done; sleep 3' > shell
exits 0 python3 terminal.py quorate run -q --pace real --scenario remote.toml -- sh shell
has caught

# But Ctrl-C has ended the other programs, and has turned the properties off.
for more in 'program = [{ command = "./daemon" }]' 'invariant = "true"'; do
    rm ready typed
    { echo "$more"; sed 's/at = "1s"/at = "1h"/' remote.toml; } > more.toml
    exits 130 python3 terminal.py quorate run -q --pace real --scenario more.toml -- sh shell
    has 'the run is incomplete: SIGINT has ended it'
done

# A run that is complete is judged: this program has never connected.
rm ready typed
sed 's/quorate status; //' shell > idle
exits 123 python3 terminal.py quorate run -q --pace real --scenario remote.toml -- sh idle

# Under nohup, a daemon that never reconnects fails with or without SIGHUP.
rm ready
nohup quorate run -q --pace real --stop-at-end --scenario restart.toml -- sh -c 'touch ready; exec ./resigner' &> out &
await test -e ready
kill -HUP $!
exits_with=0
wait $! || exits_with=$?
test $exits_with = 123

# A program that ignores the signal delays the end only by its time to stop.
rm ready
quorate run -q --pace real -- sh -c 'trap "" INT; touch ready; exec sleep 600' &> out &
await test -e ready
kill -INT $!
wait $! || exits_with=$?
test $exits_with = 130
has 'the programs had not ended'
