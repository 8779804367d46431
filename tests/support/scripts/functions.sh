#!/bin/bash
# What the scripts in this directory share. Each script is a test, and runs with `bash -e` in a copy of the directory.
ulimit -c 0
trap 'echo "line $LINENO of ${BASH_SOURCE[0]} has failed; the last output was:"; cat out' ERR
trap 'jobs -p | xargs -r kill 2> /dev/null || :' EXIT
set -o errtrace

# exits STATUS COMMAND...: runs a command, and keeps its output in the file `out`.
exits() {
    local status=0
    "${@:2}" &> out || status=$?
    test $status = "$1" || { echo "exit status $status, expected $1: ${*:2}"; false; }
}

# has TEXT [FILE...], lacks TEXT [FILE...]: look for a text, by default in `out`.
has() { grep -qF -- "$1" "${@:2}" < out || { echo "missing: $1"; false; }; }
lacks() { test -z "$(grep -F -- "$1" "${@:2}" < out 2>&1 || :)" || { echo "unexpected: $1"; false; }; }

count_finds() { find finds -mindepth 1 -maxdepth 1 ! -name '.*' | wc -l; }

# build FILE [ON_NO_QUORUM [ON_NO_COROSYNC]]: compiles daemon.c with these statements.
build() { cc -w -g -o "$1" daemon.c "-DON_NO_QUORUM=${2:-}" "-DON_NO_COROSYNC=${3:-}" -lquorum; }

search() { quorate search --seed 1 --timeout 5m "$@"; }

# await COMMAND...: waits until the command succeeds, while the last background job runs.
await() { until "$@"; do kill -0 $!; sleep 0.02; done; }
