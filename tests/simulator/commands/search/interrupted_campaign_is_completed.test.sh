#!/bin/bash
build daemon 'exit(3)'
options=(--seed 1 --timeout 5m --jobs 1 --node all --operations 'partition,late_reader' --finds finds)
for signal in TERM HUP KILL; do
    rm -rf finds held
    touch hold
    env --default-signal quorate search "${options[@]}" -- ./daemon &> out &
    await test -e held
    kill -$signal $!
    wait $! || :
    rm hold
    has 'not shrunk yet' finds/.report/index.html
    set -- finds/*-unshrunk
    test "$(grep -c '^..step' "$1/scenario.toml")" -gt 2
    echo '# my comment' >> "$1/scenario.toml"
    # As if another job had stored the same failure.
    cp -r "$1" finds/other-unshrunk

    exits 123 quorate search "${options[@]}" --runs 0 -- ./daemon
    test "$(count_finds)" = 1
    test "$(grep -c '^..step' finds/*/scenario.toml)" = 2
    has 'my comment' finds/*/earlier/1/scenario.toml
    has '10 of 10 replays' finds/*/find.json
    has 'exited with 3' finds/*/timeline.html
done
