#!/bin/bash
# A program whose reader leaves gets SIGPIPE only after 4 KiB or ten seconds, so that `| grep -q` works.
# requires: root setpriv corosync-quorumtool
# shellcheck disable=SC2016 # The programs expand their own variables.
unset PYTHONUNBUFFERED
echo 'int main() { puts("one"); usleep(200000); puts("two"); usleep(200000); puts("three"); }' |
    cc -include stdio.h -include unistd.h -x c - -o status

case_grep_may_leave_after_first_line() {
    echo "import time; print('one'); time.sleep(0.2); print('two')" > status.py
    for program in ./status 'sh -c ./status;exit' 'python3 status.py'; do
        read -ra words <<< "$program"
        quorate run -q --pace real -- "${words[@]}" | grep -q one
        quorate run -q -- bash -o pipefail -c 'quorate exec -- "$@" | grep -q one' - "${words[@]}"
    done
    for _ in {1..10}; do
        quorate run -q -- corosync-quorumtool -s | grep -q Quorum
    done
}

case_pipe_of_another_user_works() {
    chmod a+rx .
    setpriv --reuid 65534 --regid 65534 --clear-groups quorate run -q --pace real -- ./status | grep -q one
}

case_reader_of_socket_may_leave() {
    passes python3 socket_reader.py quorate run -q --pace real -- ./status
    has one
}

case_ten_seconds_are_virtual_in_a_run() {
    echo 'int main() { for (int i = 0; i < 4; i++) puts("line"), sleep(2); }' |
        cc -include stdio.h -include unistd.h -x c - -o slow
    quorate run -q --pace idle -- bash -o pipefail -c 'quorate exec -- ./slow | grep -q line'
    echo ready > log
    passes quorate run -q --pace idle -- bash -c 'quorate exec -- tail -f log | grep -q ready; ((SECONDS < 20))'
}

case_process_substitution_lets_no_virtual_time_pass() {
    echo ready > log
    passes quorate run -q --pace idle -- bash -c 'grep -q ready < <(quorate exec -- tail -f log) && echo "after $SECONDS s"'
    has 'after 0 s'
}

case_short_log_needs_no_reader() {
    quorate run -q --nodes 1 --log - -- ./status | head -1 > out
    has '"event"'
}

case_long_log_says_that_it_is_incomplete() {
    { echo 'cluster.nodes = 3'; printf '[[step]]\nafter = "10s"\nrestart = %d\n' 1 2 3 1 2 3{,,,}{,,,}{,,,}; } > long.toml
    breaks bash -o pipefail -c 'quorate run -q --log - --scenario long.toml | head -1'
    has 'the event log is incomplete'
}

case_endless_writer_ends_by_sigpipe() {
    dies_of PIPE bash -o pipefail -c 'quorate run -q -- yes | head -1'
    dies_of PIPE bash -o pipefail -c 'quorate run -q --pace real -- sh -c "while echo y; do sleep 0.5; done" | head -1'
}

case_program_that_writes_nothing_more_learns_that_reader_has_gone() {
    cat > follow.py << 'END'
import select
print("last line")
output = select.poll()
output.register(1, 0)
assert output.poll(120_000)
END
    quorate run -q --pace real -- python3 follow.py | grep -q last
}
