#!/bin/sh
# The client and the properties of pmxcfs.toml. Each write makes a directory in /etc/pve.
[ -d "${QUORATE_NODE_DIR:?runs only in a test cluster}/etc/pve" ] || exit 2
shared=$QUORATE_SHARED_DIR
fail() { echo "$*"; exit 1; }

case $1 in
client) # Writes until the cluster heals, and then lists its replica.
    while read -r phase _ < "$QUORATE_PHASE_FILE"; do
        if [ "$phase" = eventually ]; then
            printf '%s\n' /etc/pve/w-* > "$shared/replica$QUORATE_NODE"
        else
            name=w-$QUORATE_NODE-$(date +%s%N)
            if (cd /etc/pve && [ -e .version ] && exec mkdir "$name") 2> /dev/null; then
                echo "/etc/pve/$name" >> "$shared/acknowledged"
                : > "$shared/wrote-in-$phase-$QUORATE_NODE"
            fi
        fi
        sleep 2
    done ;;
can-write) # Every quorate node can write.
    [ -e "$shared/wrote-in-progress-$QUORATE_NODE" ] || fail "node $QUORATE_NODE is quorate and cannot write" ;;
agree) # The replicas agree.
    cmp -s "$shared/replica1" "$shared/replica$QUORATE_NODE" || fail "the replicas differ" ;;
nothing-lost) # No acknowledged write is lost.
    lost=$(grep -vxFf "$shared/replica1" "$shared/acknowledged" | awk '{ all = all " " $0 } END { if (NR) print (NR > 1 ? "writes are" : "a write is") " lost:" all }')
    if [ ! -s "$shared/replica1" ] || [ -n "$lost" ]; then fail "${lost:-node 1 has no replica}"; fi ;;
esac
