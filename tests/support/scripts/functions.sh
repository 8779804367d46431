#!/bin/bash
# What the tests in NAME.test.sh share. Each runs with `bash -e`, in a copy of its directory and of this one.
ulimit -c 0
trap 'echo "line $LINENO of ${BASH_SOURCE[0]} has failed; the last output was:"; cat out 2> /dev/null || :' ERR
trap 'jobs -p | xargs -r kill 2> /dev/null || :' EXIT
set -o errtrace

# exits STATUS COMMAND...: runs a command, and keeps its output in the file `out`.
exits() {
    local status=0
    "${@:2}" &> out || status=$?
    test $status = "$1" || { echo "exit status $status, expected $1: ${*:2}"; false; }
}
passes() { exits 0 "$@"; }
fails() { exits 123 "$@"; }
is_refused() { exits 64 "$@"; }
breaks() { exits 125 "$@"; }
dies_of() { exits $((128 + $(kill -l "$1"))) "${@:2}"; }

# has TEXT [FILE...], lacks TEXT [FILE...]: look for a text, by default in `out`.
has() { grep -qF -- "$1" "${2:-out}" "${@:3}" || { echo "missing: $1"; false; }; }
lacks() { test -z "$(grep -F -- "$1" "${2:-out}" "${@:3}" 2>&1 || :)" || { echo "unexpected: $1"; false; }; }

count_finds() { find finds -mindepth 1 -maxdepth 1 ! -name '.*' | wc -l; }

# build FILE [ON_NO_QUORUM [ON_NO_COROSYNC]]: compiles daemon.c with these statements.
build() { cc -w -g -o "$1" daemon.c "-DON_NO_QUORUM=${2:-}" "-DON_NO_COROSYNC=${3:-}" -lquorum; }

search() { quorate search --seed 1 --timeout 5m "$@"; }

# await COMMAND...: waits until the command succeeds, while the last background job runs.
await() { until "$@"; do kill -0 $!; sleep 0.02; done; }

# corosync_conf NODE...: prints a corosync.conf. The variables TOTEM, QUORUM, NODE and SECTIONS have further
# lines, which semicolons separate. In NODE, which replaces the address, % stands for the node's id.
corosync_conf() {
    local node lines=${NODE:-ring0_addr: 192.0.2.%}
    {
        echo "totem {;version: 2;cluster_name: c;${TOTEM:-};};${SECTIONS:-}"
        echo "quorum {;provider: corosync_votequorum;${QUORUM:-};};nodelist {"
        for node; do echo "node {;nodeid: $node;name: n$node;${lines//%/$node};}"; done
        echo '}'
    } | tr -s ';' '\n'
}
