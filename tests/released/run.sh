#!/bin/bash
# run.sh TREE COMMAND RELEASE WORK [NAME...]
#
# Runs the command lines in RELEASE/commands/NAME, by default all, with the libraries of the source tree TREE and
# the command quorate at COMMAND. They run in WORK, a copy of RELEASE, and write to out/.
set -eu
here=$(realpath "$(dirname "$0")")
TREE=$(realpath "$1")
QUORATE_COMMAND=$(realpath "$2")
cp -rL "$3/." "$4"
cd "$4"
shift 4
mkdir out

if [ ! -d written ]; then
    # The release itself runs: it reads what it has just written.
    ln -s out written
else
    cp -r written expected
    if [ -f upgrade.sed ]; then
        sed -E -i -f upgrade.sed programs/*.rs expected/*.jsonl commands/*
    fi
fi

# NAME and OWNER are for `quorate serve`, whose cluster then ends with this script.
export TREE QUORATE_COMMAND NAME=released-$$ OWNER=$$
export PATH=${QUORATE_COMMAND%/*}:$here/bin:$PATH
export C_INCLUDE_PATH=$TREE/include LIBRARY_PATH=$TREE/build/lib LD_LIBRARY_PATH=$TREE/build/lib

files=("${@/#/commands/}")
[ $# != 0 ] || files=(commands/*)
for file in "${files[@]}"; do
    number=0
    while read -r expected line; do
        number=$((number + 1))
        case $expected in '' | '#'*) continue ;; esac
        status=0
        bash -o pipefail -c "$line" < /dev/null > output 2>&1 || status=$?
        if [ "$status" != "$expected" ]; then
            echo "$file:$number: exit status $status, expected $expected: $line"
            tail -n 60 output
            exit 1
        fi
    done < "$file"
done
