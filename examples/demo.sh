#!/bin/bash
# `make demo`: runs examples/watcher.c on node 1 of simulated clusters, and searches for a bug in examples/replicated.
# The Makefile sets the variables.
set -eu -o pipefail
cd "$(dirname "$0")/.."

watcher=$BUILD/watcher
$CC -Iinclude examples/watcher.c -o "$watcher" -L"$BUILD/lib" -lvotequorum -lcorosync_common
export LD_LIBRARY_PATH="$PWD/$BUILD/lib"

# Indents the program's output. The exit status is that of quorate (pipefail).
watch() {
    scenario=$1
    shift
    "$QUORATE" run --scenario "examples/$scenario" --pace idle "$@" 2>&1 |
        sed -u -e '/^ *[0-9]*\.[0-9]\{6\}  /!s/^/                      the program on node 1: /'
}

echo "* Three nodes: node 3 crashes, nodes 1 and 2 are partitioned, all recover, node 1 crashes."
echo "  (virtual time in seconds, source, event; the program is examples/watcher.c)"
watch split-brain.toml -- "$watcher" 1
echo
echo "* Three nodes with 200 votes each, and a corosync that stores the required votes in eight bits:"
echo "  when partitioned, every node is quorate."
watch triple-split-brain.toml --stop-at-end -- "$watcher"
echo
echo "* A replicated log on three nodes (examples/replicated), with a bug planted in it:"
bug=$PWD/tests/sim/programs/replicated/frozen-corosync.patch
command=$(realpath "$QUORATE")
service=$BUILD/replicated
grep '^[-+] ' "$bug"
mkdir -p "$service"
cp examples/replicated/*.{c,h,awk,toml} "$service"
patch --quiet --directory "$service" --input "$bug"
$CC -Iinclude "$service"/*.c -o "$service/replicated" -L"$BUILD/lib" -lcpg -lquorum -Wl,--disable-new-dtags,-rpath,"$LD_LIBRARY_PATH"
echo "  The search knows only the service's promises, and tries random failures until one is broken."
status=0
(cd "$service" && "$command" search --scenario replicated.toml --seed 1000 --output found.toml) || status=$?
if [ $status != 123 ]; then
    echo "* The search should have found the bug." >&2
    exit 1
fi
echo
echo "* The bug shows with these steps:"
sed -n '/^\[\[step\]\]/,/^$/s/^/    /p' "$service/found.toml"
echo "* To replay them: cd $service && $command run --quiet --scenario found.toml"
