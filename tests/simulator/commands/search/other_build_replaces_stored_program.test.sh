#!/bin/bash
build daemon 'exit(3)'
cp daemon broken
build good
cat > s.toml << 'END'
cluster.nodes = 2
program = [{ command = ["./daemon"], restart_after = "1s" }, { command = "sleep 99999", client = true }]
END
exits 123 search --scenario s.toml --steps 1 --operations partition -o found.toml
retry() { search --retry --runs 2 --scenario found.toml "$@"; }
exits 0 retry -- ./good
has "with './good' in place of './daemon'"
exits 0 quorate run --scenario found.toml -- ./good
cp good daemon
exits 123 retry -o again.toml -- ./broken
has restart_after again.toml
exits 123 quorate run --scenario found.toml -- ./broken

sed -i '/^client/d' found.toml
for command in retry 'quorate run --scenario found.toml'; do
    # shellcheck disable=SC2086 # several words
    set -- $command
    exits 64 "$@" -- ./broken
    has 'pass --replace with one of these names: daemon, sleep'
    exits 64 "$@" --replace typo -- ./broken
    exits 123 "$@" --replace daemon -- ./broken
done
mkdir new
cp broken new/daemon
exits 123 retry -- new/daemon

# In three nodes, the step leaves each node alone. A single node cannot be partitioned.
exits 123 retry --nodes 3 -- new/daemon
has 'node 3: daemon'
exits 64 retry --nodes 1
has 'does not fit the present cluster'
exits 64 search --retry --scenario s.toml --nodes 3

# A regression job is not green while the named build has not run.
cp broken daemon
exits 123 search --scenario s.toml --runs 1 --steps 1 --operations partition --finds finds
cp good daemon
exits 123 search --finds finds --runs 0 --scenario s.toml -- ./good
has 'pass --replace'
exits 123 search --finds finds --runs 0 --scenario s.toml --replace daemon -- ./broken
has 'still fails'
exits 123 search --finds finds --runs 0 --replace typo -- ./broken
has 'not examined'
