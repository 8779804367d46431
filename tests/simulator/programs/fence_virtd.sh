#!/bin/sh
# Runs fence_virtd on one node until it is killed. usage: tests/simulator/programs/fence_virtd.sh NODE DIRECTORY [OPERATION...]
# The virtual machine `test` runs on node 2, in libvirt's test driver. Then sends these operations for it to the daemon.
#
# Requires its own mount and process namespaces, in which it is root.
set -eu
node=$1
directory=$2
shift 2

key=$directory/key.$node
head -c 512 /dev/zero > "$key"
machines=/default
if [ "$node" != 2 ]; then
    machines=$directory/machines.$node
    echo "<node/>" > "$machines"
fi
cat > "$directory/fence_virt.$node" <<END
fence_virtd {
    listener = "tcp";
    backend = "cpg";
}
listeners {
    tcp {
        key_file = "$key";
    }
}
backends {
    cpg {
        uri = "test://$machines";
    }
}
END
mount -t tmpfs tmpfs /run
ip link set lo up
start() {
    fence_virtd -F -f "$directory/fence_virt.$node" &
    daemon=$!
}
start
for operation; do
    result=1
    # 1: the daemon does not listen yet. 124: it has lost the answer, or does not dispatch, because its threads start
    # to wait too late and too early.
    while [ $result = 1 ] || [ $result = 124 ]; do
        timeout 5 fence_virt -T 127.0.0.1 -k "$key" -H test -o "$operation" 2> /dev/null && result=0 || result=$?
        case $result in
            1) sleep 0.1 ;;
            124)
                kill -KILL $daemon
                start
                ;;
        esac
    done
    echo "result of $operation: $result"
done
wait
