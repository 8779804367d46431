#!/bin/bash
# Each step takes more than 0.2 s of real time, and all of them together exceed the timeout.
build daemon
{
    echo 'cluster.nodes = 1'
    for _ in {1..16}; do
        printf '%s\n' '[[step]]' "check = 'bash compute'"
    done
} > s.toml
cat > compute << 'END'
ticks() { read -ra stat < /proc/$$/stat; ((stat[13] + stat[14] >= $1)); }
until ticks 20; do :; done
END
exits 0 quorate search --retry --runs 0 --timeout 3 --scenario s.toml -- ./daemon
has 'warning: --timeout is too short'
