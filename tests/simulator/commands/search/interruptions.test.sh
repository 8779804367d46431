#!/bin/bash
# A search that is interrupted, or runs out of disk, loses no find and leaves no process.
# shellcheck disable=SC2016 # The programs expand their own variables.
build daemon 'exit(3)'

# completes_after SIGNAL: ends a search while it shrinks a find, and lets a second search finish the find.
completes_after() {
    options=(--seed 1 --timeout 5m --jobs 1 --node all --operations 'partition,late_reader' --finds finds)
    touch hold
    env --default-signal quorate search "${options[@]}" -- ./daemon &> out &
    await test -e held
    kill -"$1" $!
    wait $! || :
    rm hold
    has 'not shrunk yet' finds/.report/index.html
    set -- finds/*-unshrunk
    test "$(grep -c '^..step' "$1/scenario.toml")" -gt 2
    echo '# my comment' >> "$1/scenario.toml"
    # As if another job had stored the same failure.
    cp -r "$1" finds/other-unshrunk

    fails quorate search "${options[@]}" --runs 0 -- ./daemon
    test "$(count_finds)" = 1
    test "$(grep -c '^..step' finds/*/scenario.toml)" = 2
    has 'my comment' finds/*/earlier/1/scenario.toml
    has '10 of 10 replays' finds/*/find.json
    has 'exited with 3' finds/*/timeline.html
}

case_next_search_completes_find_after_sigterm() {
    completes_after TERM
}

case_next_search_completes_find_after_sighup() {
    completes_after HUP
}

case_next_search_completes_find_after_sigkill() {
    completes_after KILL
}

case_closed_terminal_leaves_find_and_report() {
    touch hold
    TERM=xterm env --default-signal python3 - quorate search --seed 1 --timeout 5m --operations partition -o found.toml --junit out -- ./daemon << 'END'
import os, pty, select, sys
search, terminal = pty.fork()
if search == 0:
    os.execvp(sys.argv[1], sys.argv[1:])
while not os.path.exists("held"):
    if select.select([terminal], [], [], 0.02)[0]:
        os.read(terminal, 4096)
os.close(terminal)
assert os.waitstatus_to_exitcode(os.waitpid(search, 0)[1]) == 123
END
    has '<failure'
}

case_ignored_hangup_does_not_end_search() {
    touch hold
    nohup quorate search --seed 1 --timeout 5m --operations partition --output found.toml -- ./daemon &> out &
    await test -e held
    kill -HUP $!
    rm hold
    wait $! || test $? = 123
    has '10 of 10 replays failed'
}

case_interrupt_kills_programs_that_ignore_sigterm() {
    cat > stubborn << 'END'
trap '' TERM
echo "$$ $QUORATE_RUN_DIR" > began
while :; do :; done
END
    # In a shared /dev/shm, another cluster may take over the removal of the directory, and finish later.
    unshare --map-root-user --mount bash -e << 'END'
. ./functions.sh
mount -t tmpfs tmpfs /dev/shm
quorate search --timeout 1h -- sh stubborn &> out &
await test -s began
kill -TERM $!
wait $! || test $? = 143
read -r process directory < began
test ! -e "/proc/$process"
test ! -e "$directory"
END
}

case_interrupted_run_is_no_failure_in_summary_and_report() {
    printf 'cluster.nodes = 3\nexpect = { allow = ["no-connection"], exit_code = 0 }\n' > s.toml
    quorate search --scenario s.toml --jobs 1 --timeout 1h --junit report.xml -- \
        sh -c 'echo >> runs; test $(wc -l < runs) -lt 4 || { touch held; while :; do :; done; }' &> printed &
    await test -e held
    kill -INT $!
    dies_of INT wait $!
    has '  operations  ' printed
    has 'none of 2 runs failed' printed
    has 'none of 2 runs fails' report.xml
    lacks '<failure' report.xml
}

case_full_disk_loses_no_find() {
    mkdir finds
    # The disk grows, so that one write after another fails. Each search continues the one before.
    unshare --map-root-user --mount bash -e << 'END'
. ./functions.sh
mount -t tmpfs -o size=4k tmpfs finds
for size in 8 20 28 36 1000; do
    mount -t tmpfs --options-mode ignore -o remount,size=${size}k tmpfs finds
    search --runs 4 --jobs 1 --operations partition --finds finds -- ./daemon &> out || :
    test "$(count_finds)" != 0 || has '[[step]]'
    cat out >> all
done
has 'No space left on device' all
test "$(count_finds)" = 1
has '</svg>' finds/*/timeline.svg
has '10 of 10 replays' finds/.report/index.html
END
}
