#!/bin/bash
# ncs_lock holds its lock until its command and all that this has started have ended.
# requires: pgrep
# shellcheck disable=SC2016 # The commands are expanded on the nodes.
quorate export sdk
cc -Wall -Wextra -Werror "$SOURCE/examples/ncs_lock.c" -Isdk/include -Lsdk/lib -Wl,-rpath,"$PWD/sdk/lib" \
    -lncssdk -o ncs_lock

# in_order COMMAND ACTION EXPECTED: runs COMMAND under the lock while a second job waits, and then ACTION.
# EXPECTED is what the jobs have written, followed by how the first ncs_lock has ended.
in_order() {
    rm -f order
    passes quorate run -q --pace idle -- bash -c 'trap "" HUP
        tree() { echo $1; for child in $(pgrep -P $1); do tree $child; done; }
        ./ncs_lock job bash -c "$0" & first=$!
        sleep 1; ./ncs_lock job sh -c "echo second >> order" & second=$!
        sleep 1; eval "$1"; wait $second; wait $first; status=$?
        if ((status > 128)); then echo "SIG$(kill -l $status)"; else echo "status $status"; fi >> order
        sleep 30' "$1" "$2"
    test "$(xargs < order)" = "$3" || { echo "$1: $(xargs < order), expected $3"; false; }
}
echo 'trap "sleep 3; echo worker >> order; exit" TERM; while :; do sleep 1; done' > worker
echo 'trap "" TERM; sleep 15; echo stubborn >> order' > stubborn
echo 'trap "sleep 12 && echo cleaned >> order" EXIT; sleep 60' > cleans

case_command_gets_token_and_gives_its_status() {
    exits 7 quorate run -q -- ./ncs_lock job sh -c 'echo "token $NCS_TOKEN"; exit 7'
    grep -E 'token [0-9]+$' out
    dies_of USR1 quorate run -q -- sh -c './ncs_lock job sh -c "kill -USR1 \$\$"; exit $?'
}

case_missing_command_is_named() {
    exits 127 quorate run -q -- ./ncs_lock job ./missing
    has 'cannot start ./missing'
    breaks ./ncs_lock job
    has usage
}

case_ignored_signal_stays_ignored() {
    in_order 'sleep 5; echo first >> order' 'kill -HUP $first' 'first second status 0'
}

case_slow_reader_of_output_is_awaited_until_signal() {
    in_order 'echo output > >(sleep 25; cat >> order)' : 'output second status 0'
    in_order 'echo output > >(sleep 9; cat >> order)' 'kill $first' 'second SIGTERM'
}

case_jobs_keep_the_lock_after_the_command() {
    for wrapper in '' 'timeout 1h'; do
        in_order "$wrapper sh stubborn & exit 3" : 'stubborn second status 3'
    done
    in_order 'sh stubborn & exec setsid --fork sleep 100' : 'stubborn second status 0'
}

case_daemon_outlives_lock() {
    in_order '(sleep 3; exec setsid sh -c "sleep 2; echo daemon >> order") &' : 'second status 0 daemon'
    # This daemon never reaps the child that it has left in the session.
    in_order '(sleep 3 & exec setsid sleep 20) &' 'sleep 5; echo later >> order' 'second later status 0'
}

case_clean_up_gets_one_signal_and_its_time() {
    in_order 'bash cleans' 'kill $first' 'cleaned second SIGTERM'
    # As systemd does, this signals each process.
    in_order 'exec bash cleans' 'for p in $(tree $first); do kill $p; done' 'cleaned second SIGTERM'
}

case_signal_for_the_group_reaches_other_groups() {
    in_order 'timeout 1h bash worker & trap "" TERM; sleep 9; echo first >> order' \
        'kill $first $(pgrep -P $first) $(pgrep -xP $(pgrep -P $first) cat)' 'worker first second status 0'
}

case_signal_for_both_processes_of_ncs_lock_ends_the_job() {
    in_order 'exec bash cleans' 'kill $first $(pgrep -P $first)' 'cleaned second SIGTERM'
}

case_signal_reaches_jobs_that_are_just_starting() {
    for _ in $(seq 10); do
        rm -f missed
        dies_of TERM quorate run -q -- bash -c './ncs_lock job sh -c "
            for i in \$(seq 300); do (sleep 20 && touch missed) & touch started; done; wait" &
            until rm started 2> /dev/null; do sleep 0.01; done; kill $!; wait $!'
        rm -f started
        test ! -e missed
    done
}

case_command_that_ends_well_at_a_signal_gives_its_status() {
    in_order 'trap "exit 0" TERM; sleep 60 & wait' 'kill $first' 'second status 0'
}

case_signal_ends_jobs_in_any_group_or_session() {
    for wrapper in '' 'timeout 1h' 'setsid --wait' 'setsid --fork'; do
        in_order "$wrapper bash worker & sleep 60" 'kill $first' 'worker second SIGTERM'
        in_order "$wrapper sh stubborn & sleep 60" 'kill $first' 'stubborn second SIGTERM'
    done
}

case_signal_ends_stopped_command() {
    in_order 'sh worker & sleep 0.5; kill -STOP $! $$' 'kill -USR1 $first' 'worker second SIGTERM'
}

case_sigkill_of_ncs_lock_kills_job() {
    in_order 'timeout 1h sh stubborn; :' 'kill -KILL $first' 'second SIGKILL'
    for option in '' --full; do
        in_order 'sh stubborn; :' "pkill -KILL $option --parent \$first ncs_lock; kill -KILL \$first" 'second SIGKILL'
    done
}

case_orphan_is_reaped() {
    in_order '(setsid true & echo $! > orphan); sleep 5' \
        'test -e /proc/$(cat orphan) || echo reaped >> order' 'reaped second status 0'
}

case_inherited_reader_and_its_orphan_are_spared() {
    passes quorate run -q --pace idle -- bash -c '
        (exec ./ncs_lock job sh -c "echo line; sleep 60" > >(sleep 1; (sleep 30; touch spared) & cat > copy)) &
        sleep 5; kill $!; wait $!; echo "$(kill -l $?) $(cat copy) $(ls spared)"; sleep 30'
    has 'TERM line'
    lacks 'line spared'
    test -e spared
}

case_missing_proc_is_named() {
    breaks unshare --map-root-user --mount sh -c 'mount -t tmpfs none /proc; exec ./ncs_lock job true'
    has "cannot follow the command's jobs without /proc"
}

case_loss_of_quorum_kills_stubborn_job_in_second_group_at_once() {
    cat > s.toml << 'END'
cluster.nodes = 3
step = [
    { after = "5s", partition = [[1], [2, 3]] },
    { after = "9s", check = "grep 'ended KILL' jobs && flock --nonblock running-1 true", within = "1ms" },
]

[[program]]
nodes = [1, 2]
command = """
sleep $QUORATE_NODE
./ncs_lock job sh -c 'trap "" TERM; echo $QUORATE_NODE $NCS_TOKEN >> jobs; timeout 1h flock running-$QUORATE_NODE sleep 60; :'
echo ended $(kill -l $?) >> jobs
"""
END
    passes quorate run -q --scenario s.toml
    has 'has lost the lock'
    test "$(sed -n 's/^1 //p' jobs)" -lt "$(sed -n 's/^2 //p' jobs)"
}
