#!/bin/bash
printf '%s\n' 'cluster.nodes = 2' 'step = [{ kill = 2 }]' > s.toml
hangs() {
    build daemon "$1"
    exits 123 quorate search --retry --runs 0 --timeout 2 --scenario s.toml -o found.toml -- ./daemon
    has 'ends within 2s of real time'
}
hangs 'signal(SIGTERM, SIG_IGN); for (;;) usleep(100000)'
exits 123 quorate search --retry --scenario found.toml
has 'ends within 2s of real time'
hangs 'for (;;) {}'

# This deadlock happens in a single run. No load can explain that all threads are blocked.
build daemon 'if (mkdir("once", 0700) == 0) { signal(SIGTERM, SIG_IGN); pause(); }'
exits 123 quorate search --seed 1 --nodes 2 --runs 1 --steps 1 --operations partition --timeout 5 -- ./daemon
has '0 of 3 replays failed'
