#!/bin/sh
# The server, the primary's job, the client and the property of redis.toml.
shared=${QUORATE_SHARED_DIR:?runs only in a test cluster}
own=node$QUORATE_NODE

case $1 in
serve) # A server begins as a replica of nobody, and so refuses writes.
    exec redis-server --dir "$QUORATE_NODE_DIR" --logfile log --protected-mode no --appendonly yes \
        --save '' --repl-diskless-sync-delay 0 --replicaof localhost 1 ;;
compete) # Runs again whenever this node has lost the lock. Node 1 is the first to ask.
    redis-cli replicaof localhost 1 > /dev/null 2>&1
    sleep $((QUORATE_NODE - 1))
    exec ncs_lock redis sh redis.sh lead ;;
lead) # Runs under the lock: makes this server the primary, and keeps the others following it.
    while :; do
        redis-cli replicaof no one
        for node in node1 node2 node3; do
            [ $node = "$own" ] || timeout 1 redis-cli -h $node replicaof "$own" 6379
        done
        sleep 2
    done > /dev/null 2>&1 ;;
write) # Writes to this node's server until the last phase, and waits for REPLICAS replicas.
    while read -r phase _ < "$QUORATE_PHASE_FILE"; do
        value=$own-$(date +%s%N)
        if [ "$phase" != eventually ]; then
            # shellcheck disable=SC2046 # The two answers become two words.
            set -- $(printf 'sadd all %s\nwait %s 1000\n' "$value" "${REPLICAS:-0}" | redis-cli 2> /dev/null)
            if [ "$1" = 1 ] && [ "$2" -ge "${REPLICAS:-0}" ] 2> /dev/null; then
                echo "$value" >> "$shared/acknowledged"
            fi
        fi
        sleep 1
    done ;;
nothing-lost) # This server has every acknowledged write.
    stored=$(redis-cli -e smembers all) || exit
    lost=$(grep -cvxF "$stored" "$shared/acknowledged")
    [ "$lost" = 0 ] || { echo "$lost acknowledged writes are lost"; exit 1; } ;;
esac
