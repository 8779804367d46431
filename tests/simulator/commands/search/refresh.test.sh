#!/bin/bash
# A find that now fails only with another seed is stored again with that seed.
# The program fails with one of four seeds. The file `bad` says with which, as any edit of a program with a race does.
cat > s.toml << 'END'
cluster.nodes = 1
program = [{ command = 'test $(($(od -An -N1 -tu1 /dev/urandom) % 4)) != $(cat bad) || exit 3; exec sleep 100000' }]
expect.allow = ["no-connection"]
END
options=(--scenario s.toml --operations pause --steps 1 --finds finds)
echo 0 > bad
fails search "${options[@]}" --runs 20
has '10 of 10 replays failed'
cp finds/*/scenario.toml first.toml
echo 1 > bad
passes quorate run --scenario first.toml

case_retry_writes_variant_that_fails() {
    fails search --retry --scenario first.toml -o refreshed.toml
    has 'variant '
    fails quorate run --scenario refreshed.toml
}

case_stored_find_gets_new_scenario_description_and_timeline() {
    sed -i 's/"10 of 10 replays failed"/"outdated"/; s/"real": null/"real": "outdated"/' finds/*/find.json
    test "$(grep -c outdated finds/*/find.json)" = 2
    fails search "${options[@]}" --runs 0
    lacks outdated finds/*/find.json
    has 'still fails, but with another seed'
    fails quorate run --scenario finds/*/scenario.toml
    cmp first.toml finds/*/scenario.toml.orig
    has 'exited with 3' finds/*/timeline.html
}

case_each_refresh_keeps_what_user_has_added_and_adds_no_stalls() {
    set -- finds/*
    echo analysis > "$1/files/notes"
    sed -i 's/^{/{ "ticket": 4711,/' "$1/find.json"
    for bad in 1 2 3 0; do
        echo $bad > bad
        echo "# comment $bad" >> "$1/scenario.toml"
        echo "note $bad" > "$1/files/node1/notes"
        fails search "${options[@]}" --runs 0
        has "comment $bad" "$1"/earlier/*/scenario.toml
        has "note $bad" "$1"/earlier/*/files/node1/notes
        lacks stalls "$1/scenario.toml"
    done
    has '"ticket": 4711' "$1/find.json"
    rm "$1/timeline.svg"
    fails search "${options[@]}" --runs 0
    has analysis "$1/files/notes"
}
