#!/bin/bash
build daemon '' 'pause()'
echo 'cluster.nodes = 3' > s.toml
exits 123 search --scenario s.toml --node all --finds finds --runs 8 --steps 1 --operations restart -- ./daemon
test "$(count_finds)" = 1
exits 123 search --scenario s.toml --node all --finds finds --runs 0 --confirm -- ./daemon
has 'only the simulation has the check that a program reconnects' finds/*/find.json
