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

# in_order COMMAND ACTION EXPECTED: runs COMMAND under the lock while a second job waits, and then ACTION.
in_order() {
    rm -f order
    exits 0 quorate run -q -- bash -c 'trap "" HUP
        ./ncs_lock job bash -c "$0" & first=$!
        sleep 1; ./ncs_lock job sh -c "echo second >> order" & second=$!
        sleep 1; eval "$1"; wait $second; wait $first; echo "status $?" >> order' "$1" "$2"
    test "$(xargs < order)" = "$3" || { cat order; false; }
}
slow_worker='(trap "sleep 3; echo worker >> order; exit" TERM; while :; do sleep 1; done) &'
in_order 'sleep 5; echo first >> order' : 'first second status 0'
in_order 'sleep 5; echo first >> order' 'kill -HUP $first' 'first second status 0'
in_order "$slow_worker sleep 5; exit 3" : 'worker second status 3'
in_order "$slow_worker wait" 'kill $first' 'worker second status 143'
in_order "$slow_worker sleep 0.5; kill -STOP 0" 'kill -USR1 $first' 'worker second status 143'
in_order 'trap "" TERM; sleep 8; echo stubborn >> order; sleep 8; echo late >> order' 'kill $first' \
    'stubborn second status 137'

# The first job ignores SIGTERM, and must end as soon as its node has lost quorum.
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
./ncs_lock job sh -c 'trap "" TERM; echo $QUORATE_NODE $NCS_TOKEN >> jobs; flock running-$QUORATE_NODE sleep 60'
echo ended $? >> jobs
"""
END
exits 0 quorate run -q --scenario s.toml
has 'has lost the lock'
test "$(sed -n 's/^1 //p' jobs)" -lt "$(sed -n 's/^2 //p' jobs)"
