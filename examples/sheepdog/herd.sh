#!/bin/sh
# The client and the properties of sheepdog.toml. Each write puts its own name into a new sector of one volume.
shared=${QUORATE_SHARED_DIR:?runs only in a test cluster}
fail() { echo "$*"; exit 1; }

# ask COMMAND SUBCOMMAND ARGUMENT...: sends a request to the sheep of this node.
ask() {
    command=$1 subcommand=$2
    shift 2
    dog "$command" "$subcommand" -a "192.0.0.$QUORATE_NODE" "$@"
}

case $1 in
format) # Creates the volume, with a copy on each sheep.
    [ "$(ask node list -r | wc -l)" = 3 ] || fail "the sheep have not gathered"
    ask cluster format -c 3 && ask vdi create -P -z 20 volume 1M && : > "$shared/formatted" ;;
client) # Writes every 3 seconds until the cluster heals. A file counts the attempts through power cuts.
    while read -r phase _ < "$QUORATE_PHASE_FILE"; do
        if [ -e "$shared/formatted" ] && [ "$phase" != eventually ]; then
            echo >> "$shared/attempts$QUORATE_NODE"
            sector=$(($(wc -l < "$shared/attempts$QUORATE_NODE") * 3 + QUORATE_NODE))
            if printf '%-511s\n' "w-$sector" | ask vdi write volume $((sector * 512)) 512 2> /dev/null; then
                echo "w-$sector" >> "$shared/acknowledged"
            fi
        fi
        sleep 3
    done ;;
agree) # This sheep runs, sees all three, and has the same epoch as that of node 1.
    view=$(ask cluster info -r | sed -n '1p; 3s/^[0-9]* //p')
    echo "$view" > "$shared/view$QUORATE_NODE"
    case $view in
    running*0.0.1:*0.0.2:*0.0.3:*) cmp -s "$shared/view1" "$shared/view$QUORATE_NODE" || fail "the sheep disagree" ;;
    *) fail "a sheep is not running with all members" ;;
    esac ;;
nothing-lost) # Every acknowledged write can be read through this sheep.
    ask vdi read volume > "$shared/volume$QUORATE_NODE" || fail "the volume cannot be read"
    lost=$(tr -d ' \0' < "$shared/volume$QUORATE_NODE" | grep -vxFf - "$shared/acknowledged" | tr '\n' ' ')
    [ -z "$lost" ] || fail "acknowledged writes are lost: $lost" ;;
esac
