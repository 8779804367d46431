#!/bin/bash
build daemon 'syslog(LOG_ERR, "lease lost"); write(2, "giving up\n", 10); drop_lease()'
leads() {
    for text in 'partition the network: node 1 | node 2' 'daemon: giving up' 'lease lost'; do
        has "$text" "$1"
    done
}
for nodes in 1 all; do
    rm -rf finds
    exits 123 search --nodes 2 --node $nodes --runs 1 --steps 1 --operations partition --finds finds -- ./daemon
    for file in out finds/.report/index.html finds/*/timeline.html; do
        leads "$file"
    done
    exits 123 search --retry --scenario finds/*
    leads out
done
exits 0 quorate timeline finds/*
has partitioned
exits 64 quorate run --scenario finds/* --log finds/*/scenario.toml
