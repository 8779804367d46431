#!/bin/sh
# Usage: smoke-test.sh QUORATE
# Compiles a program for libvotequorum and one for libncssdk with the libraries that pkg-config finds, and runs both in a
# simulated cluster of the command QUORATE. Needs neither root nor corosync.
# shellcheck disable=SC2046 # pkg-config prints several words
set -eu
examples=$(dirname "$0")/../examples
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

cc "$examples/watcher.c" $(pkg-config --cflags --libs libvotequorum libcorosync_common) -o "$work/watcher"
"$1" run -q --scenario "$examples/partition.toml" --stop-at-end --log "$work/log" -- "$work/watcher" > "$work/output"
grep 'NOT QUORATE: 1 of 3 votes' "$work/output"
grep -q '"library":"quorate"' "$work/log"

cc "$examples/ncs_worker.c" $(pkg-config --cflags --libs ncssdk) -o "$work/worker"
"$1" run -q --scenario "$examples/partition.toml" --node all -- "$work/worker" > "$work/output"
grep 'has the job' "$work/output"
