#!/bin/bash
# redis_search.sh QUORATE NCS_LOCK: checks that the search of examples/redis finds and confirms the lost writes.
set -eu
PATH=$(realpath "$(dirname "$1")"):$(realpath "$(dirname "$2")"):$PATH:/usr/sbin
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp "$(dirname "$0")"/../../../examples/redis/* "$work"
cd "$work"

search() { quorate search --scenario redis.toml --seed 1 --operations partition --steps 1 --runs 6 "$@"; }
search --finds finds --confirm 2>&1 | tee output
grep -q 'acknowledged writes are lost' output
grep -q '[23] of 3 runs on real daemons failed' output
REPLICAS=2 search
