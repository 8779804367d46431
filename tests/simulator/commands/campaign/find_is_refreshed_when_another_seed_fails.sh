#!/bin/bash
# The program fails with one of four seeds. The file `bad` says with which, as any edit of a program with a race does.
cat > s.toml << 'END'
cluster.nodes = 1
program = [{ command = 'test $(($(od -An -N1 -tu1 /dev/urandom) % 4)) != $(cat bad) || exit 3; exec sleep 100000' }]
expect.allow = ["no-connection"]
END
options=(--scenario s.toml --operations pause --steps 1 --finds finds)
echo 0 > bad
exits 123 search "${options[@]}" --runs 20
has '10 of 10 replays failed'
cp finds/*/scenario.toml first.toml
echo 1 > bad
exits 0 quorate run --scenario first.toml

exits 123 search --retry --scenario first.toml -o refreshed.toml
has 'variant '
exits 123 quorate run --scenario refreshed.toml

sed -i 's/"10 of 10 replays failed"/"outdated"/; s/"real": null/"real": "outdated"/' finds/*/find.json
test "$(grep -c outdated finds/*/find.json)" = 2
exits 123 search "${options[@]}" --runs 0
lacks outdated finds/*/find.json
has 'still fails, but with another seed'
exits 123 quorate run --scenario finds/*/scenario.toml
cmp first.toml finds/*/scenario.toml.orig
has 'exited with 3' finds/*/timeline.html
