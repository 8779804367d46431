#!/bin/bash
# shellcheck disable=SC2016 # The commands are expanded on the nodes.
quorate export sdk
cc -Wall -Wextra -Werror "$SOURCE/examples/ncs_lock.c" -Isdk/include -Lsdk/lib -Wl,-rpath,"$PWD/sdk/lib" \
    -lncssdk -o ncs_lock

exits 7 quorate run -q -- ./ncs_lock job sh -c 'echo "token $NCS_TOKEN"; exit 7'
grep -E 'token [0-9]+$' out
exits 138 quorate run -q -- sh -c './ncs_lock job sh -c "kill -USR1 \$\$"; exit $?'
exits 127 quorate run -q -- ./ncs_lock job ./missing
has 'cannot start ./missing'
exits 125 ./ncs_lock job
has usage

# in_order NAME COMMAND ACTION EXPECTED: runs COMMAND under the lock while a second job waits, and then ACTION.
in_order() {
    rm -f order
    exits 0 quorate run -q --pace idle -- bash -c 'trap "" HUP
        ./ncs_lock job bash -c "$0" & first=$!
        sleep 1; ./ncs_lock job sh -c "echo second >> order" & second=$!
        sleep 1; eval "$1"; wait $second; wait $first; echo "status $?" >> order; sleep 30' "$2" "$3"
    test "$(xargs < order)" = "$4" || { echo "$1: $(xargs < order), expected $4"; false; }
}
echo 'trap "sleep 3; echo worker >> order; exit" TERM; while :; do sleep 1; done' > worker
echo 'trap "" TERM; sleep 8; echo stubborn >> order; sleep 8; echo late >> order' > stubborn
in_order 'ignored signal' 'sleep 5; echo first >> order' 'kill -HUP $first' 'first second status 0'
in_order 'slow output' 'echo output > >(sleep 9; cat >> order)' : 'output second status 0'
lacks 'left behind'
in_order 'slow output cut short' 'echo output > >(sleep 9; cat >> order)' 'kill $first' 'second status 143'
in_order 'leftover' 'sh worker & exit 3' : 'worker second status 3'
has 'left behind'
in_order 'stubborn leftover' '(trap "" TERM; sleep 5; exec sh stubborn) &' : 'stubborn second status 0'
in_order 'daemon' '(sleep 3; exec setsid sh -c "sleep 2; echo daemon >> order") &' : 'second status 0 daemon'
lacks 'left behind'
for wrapper in '' 'timeout 1h' 'setsid --wait' 'setsid --fork'; do
    in_order "SIGTERM $wrapper" "$wrapper bash worker & sleep 60" 'kill $first' 'worker second status 143'
    in_order "SIGKILL $wrapper" "$wrapper sh stubborn & sleep 60" 'kill $first' 'stubborn second status 143'
done
in_order 'stopped command' 'sh worker & sleep 0.5; kill -STOP 0' 'kill -USR1 $first' 'worker second status 143'
in_order 'daemon of a killed command' 'setsid sh -c "sleep 5; echo daemon >> order" & sleep 3; kill 0' : \
    'second status 143 daemon'
in_order 'signal while leftovers end' 'setsid sh worker & (trap "" TERM; sleep 60) &' 'sleep 10; kill $first' \
    'worker second status 0'
in_order 'killed ncs_lock' 'sh stubborn; :' 'kill -KILL $first' 'second status 137'
in_order 'orphan is reaped' '(setsid true & echo $! > orphan); sleep 5' \
    'test -e /proc/$(cat orphan) || echo reaped >> order' 'reaped second status 0'

# The reader of the output is an inherited child, and leaves an orphan.
exits 0 quorate run -q --pace idle -- bash -c '
    (exec ./ncs_lock job sh -c "echo line; sleep 60" > >(sleep 1; (sleep 30; touch spared) & cat > copy)) &
    sleep 5; kill $!; wait $!; echo "status $? $(cat copy) $(ls spared)"; sleep 30'
has 'status 143 line'
lacks 'line spared'
test -e spared

# Without /proc, ncs_lock cannot find the daemon, and must not wait for it.
exits 0 quorate run -q --pace idle -- bash -c '
    unshare --map-root-user --mount sh -c "mount -t tmpfs none /proc; exec ./ncs_lock job sh -c \"setsid sleep 60 & sleep 60\"" &
    sleep 5; kill $!; wait $!; echo "status $? after $SECONDS s"'
has 'status 143 after 5 s'

# The first job ignores SIGTERM, has a second process group, and must end as soon as its node has lost quorum.
cat > s.toml << 'END'
cluster.nodes = 3
step = [
    { after = "5s", partition = [[1], [2, 3]] },
    { after = "9s", check = "grep 'ended 137' jobs && flock --nonblock running-1 true", within = "1ms" },
]

[[program]]
nodes = [1, 2]
command = """
sleep $QUORATE_NODE
./ncs_lock job sh -c 'trap "" TERM; echo $QUORATE_NODE $NCS_TOKEN >> jobs; timeout 1h flock running-$QUORATE_NODE sleep 60; :'
echo ended $? >> jobs
"""
END
exits 0 quorate run -q --scenario s.toml
has 'has lost the lock'
test "$(sed -n 's/^1 //p' jobs)" -lt "$(sed -n 's/^2 //p' jobs)"
