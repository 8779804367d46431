#!/bin/bash
# postgresql.sh QUORATE: checks what the guide says of examples/postgresql. Requires root.
set -eu
PATH=$(realpath "$(dirname "$1")"):$PATH
example=$(realpath "$(dirname "$0")/../../../examples/postgresql")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# expect STATUS TEXT ARGUMENT...
expect() {
    local status=0
    echo "run.sh ${*:3}"
    TMPDIR=$work "$example/run.sh" "${@:3}" &> "$work/output" || status=$?
    if [ $status != "$1" ] || ! grep -F -m 1 "$2" "$work/output"; then
        tail -n 200 "$work/output"
        echo "exit status $status; expected $1, and '$2'"
        exit 1
    fi
}

expect 123 'acknowledged writes are lost' async partition
expect 0 'check held: eventually' sync partition
expect 123 'acknowledged writes are lost' async partition --real
expect 0 'check held: eventually' sync partition --real
expect 123 'acknowledged writes are lost' async search --seed 1 --runs 20
expect 0 'none of 4 runs failed' sync search --seed 1 --runs 4
