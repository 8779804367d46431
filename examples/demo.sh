#!/bin/bash
# `make demo`: runs examples/callbacks/monitor.c and examples/quorumd through failures, and searches for a bug in examples/replicated.
# The Makefile sets the variables.
set -eu -o pipefail
cd "$(dirname "$0")/.."
"$QUORATE" export "$BUILD"
work=$(realpath "$BUILD")
command=$work/bin/quorate

# compile OUTPUT ARGUMENT...: the program finds our libraries by itself.
compile() {
    $CC -I"$work/include" -L"$work/lib" -Wl,--disable-new-dtags,-rpath,"$work/lib" -o "$@" -lcorosync_common
}

# quietly STATUS ARGUMENT...: runs quorate, and shows its output only if it ends with another status.
quietly() {
    local status=0
    "$command" "${@:2}" > "$work/output" 2>&1 || status=$?
    [ "$status" = "$1" ] || { cat "$work/output" >&2; exit 1; }
}

echo "1. A C program on the drop-in: node 3 crashes and returns, the votes change, and node 1 is cut off:"
compile "$work/monitor" examples/callbacks/monitor.c -lvotequorum -lncssdk
quietly 0 run -q --scenario examples/callbacks/callbacks.toml --stop-at-end -- "$work/monitor"
sed "s|$work/|$BUILD/|; s/^.*monitor: /     /" "$work/output"
echo "   Novell's SDK names nodes by masks: 0x1 is node 1, 0x2 is node 2, 0x4 is node 3, and 0x7 is all."

echo
echo "2. A daemon on node 1 must stop its service when the node has no quorum:"
compile "$work/quorumd" examples/quorumd/quorumd.c -lvotequorum
(cd "$work" && quietly 0 run --scenario "$OLDPWD/examples/quorumd/restart.toml" --stop-at-end --log run.jsonl -- ./quorumd state)
# Without the title, and the daemon's calls, which are indented.
"$command" timeline --width 80 "$work/run.jsonl" | sed -E '1,2d; /^.{44}  /d'

echo
echo "3. A replicated log on three nodes promises one leader. We plant a bug in it:"
bug=$PWD/examples/replicated/bugs/frozen-corosync.patch
sed -n 's/^\([-+]\)  */     \1 /p' "$bug"
mkdir -p "$work/replicated"
cp examples/replicated/*.{c,h,awk,toml} "$work/replicated"
patch --quiet --directory "$work/replicated" --input "$bug"
compile "$work/replicated/replicated" "$work"/replicated/*.c -lcpg -lquorum
cd "$work/replicated"
echo "   quorate search tries random failures, and reduces one that breaks it to:"
quietly 123 search --scenario replicated.toml --seed 1000 --output found.toml
sed -n '/^\[\[step\]\]/,/^$/{/^\[\[\|^pace\|^$/!s/^/     /p}' found.toml
echo "   That step freezes corosync on node 1, so the node's program still believes that it has quorum."
echo "   To replay it: cd $BUILD/replicated && ../bin/quorate run -q --scenario found.toml"
echo "   The replay violates this property:"
quietly 123 run -q --scenario found.toml
sed -n '/^quorate: seed /q; /^quorate: expectation failed/,/^quorate: seed /{s/^quorate: expectation failed at [^ ]* found.toml:[0-9]*: //; s/^/     /p}' "$work/output"

echo
echo "The demo has succeeded: the callbacks ran, the daemon passed, and the search found the planted bug."
