#!/bin/sh
# The client of each node, and the properties. All of them use the floating address.
# shellcheck source=examples/postgresql/common.sh
. ./common.sh
acknowledged=$QUORATE_SHARED_DIR/acknowledged
fail() { echo "$*"; exit 1; }

write() {
    id=node$QUORATE_NODE-$(date +%s%N)
    sql "insert into writes values ('$id')" && echo "$id" >> "$acknowledged"
}

# Returns 1 if no primary answers. The list is read first, because other clients keep writing.
compare() {
    expected=$(cat "$acknowledged" 2> /dev/null)
    stored=$(sql 'table writes') || return 1
    lost=$(printf '%s\n' "$stored" -- "$expected" | awk '$0 == "--" { end = 1 } !end { has[$0] } end && /^node/ && !($0 in has)')
    [ -z "$lost" ] || fail "acknowledged writes are lost: $(echo "$lost" | xargs)"
}

case $1 in
write)
    while sleep 1; do write; done
    ;;
is-ready) # Pacemaker promotes only a standby to which the agent has given a positive score.
    for node in node2 node3; do
        score=$(crm_attribute --quiet --query --node $node --name master-database 2> /dev/null)
        [ "${score:-0}" -gt 0 ] || fail "$node is no standby yet"
    done
    write || fail 'no write succeeds'
    ;;
can-write)
    write || fail 'no write succeeds'
    ;;
nothing-is-lost)
    compare || true
    ;;
writes-succeed-again)
    write || fail 'no write succeeds'
    compare || fail 'the primary does not answer'
    ;;
esac
