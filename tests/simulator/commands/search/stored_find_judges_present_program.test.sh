#!/bin/bash
mkdir old new
build old/daemon 'exit(3)'
options=(--node all --operations partition --steps 2 --finds finds)
exits 123 search "${options[@]}" --runs 4 -- old/daemon

mv old/daemon new/broken
build old/daemon
exits 123 search "${options[@]}" --runs 0 -- new/broken
has 'still fails'
exits 123 quorate run --scenario finds/*/scenario.toml -- new/broken

mv old/daemon new/fixed
cp new/broken old/daemon
exits 0 search "${options[@]}" --runs 0 -- new/fixed
has 'in 100 runs with other seeds'
exits 0 quorate run --scenario finds/*/scenario.toml -- new/fixed
lacks 'proves little'
exits 0 search --retry --runs 3 --scenario finds/*/scenario.toml -- new/fixed
has 'in 3 runs with other seeds'

# The placement on all nodes comes from the find.
# shellcheck disable=SC2016 # the program's shell expands the variable
exits 123 search --finds finds --runs 0 -- sh -c 'touch ran$QUORATE_NODE; exec new/broken'
test -e ran2
test -e ran3

sed /^found_by/d finds/*/scenario.toml > old.toml
exits 0 quorate run --scenario old.toml -- new/fixed
has 'proves little'
