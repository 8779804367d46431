#!/bin/bash
# same STATUS: runs the only find in each way.
same() {
    local find=(finds/*/scenario.toml)
    exits "$1" quorate run -q --scenario "${find[0]}"
    for jobs in 1 2; do
        exits "$1" search --retry --runs 6 --jobs $jobs --scenario "${find[0]}"
        exits "$1" search --finds finds --runs 0 --jobs $jobs
    done
}

# The check reads a file that parallel runs would share.
build daemon 'abort()'
# shellcheck disable=SC2016 # The programs expand it.
{
    echo 'echo "$QUORATE_NODE_DIR" > state; exec ./daemon' > service
    exits 123 search --finds finds --runs 20 --operations partition --check 'grep -qx "$QUORATE_NODE_DIR" state' -- sh service
}
test "$(count_finds)" = 1
same 123
build daemon
same 0
test "$(grep -c 'no longer fails' out)" = 1

# The invariant is examined on the first of the program's nodes.
rm -r finds
# shellcheck disable=SC2016
{
    echo 'touch "$QUORATE_NODE_DIR/corrupt"; exec ./daemon' > service
    words=(--node '2,3' --invariant '! test -e "$QUORATE_NODE_DIR/corrupt"' -- sh service)
}
exits 123 quorate run -q "${words[@]}"
exits 123 search --finds finds --runs 3 "${words[@]}"
same 123

# With other nodes, the invariant follows the program, so the bug does not seem to be fixed.
exits 123 search --finds finds --runs 0 --node 1,3 -- sh service
exits 123 search --retry --runs 2 --scenario finds/*/scenario.toml --node 1,3 -- sh service

# A command that begins with cd does not take the place of another such command.
rm -r finds
build broken 'abort()'
scenario() { echo 'cluster.nodes = 3'; printf '[[program]]\ncommand = "cd . && exec ./%s"\n' "$@"; }
scenario broken daemon > both.toml
scenario daemon broken > swapped.toml
scenario daemon > one.toml
exits 123 search --finds finds --runs 5 --operations partition --scenario both.toml
for file in swapped.toml one.toml; do
    exits 123 search --finds finds --runs 0 --scenario $file
    has SIGABRT
done

# A fresh clone has the directory of finds only if that contains a file.
rm -r finds
exits 64 search --finds finds --runs 0 -- ./daemon
has .gitkeep
mkdir finds
touch finds/.gitkeep
exits 0 search --finds finds --runs 0 -- ./daemon
