#!/bin/bash
# The verdict on daemons that end with their corosync, on early exits, and on the jobs of scripts.
build follows '' 'exit(1)'
printf 'cluster.nodes = 3\nstep = [{ kill = 1 }, { up = 1 }, { partition = [[1], [2, 3]] }]\n' > steps.toml
run() { quorate run -q --scenario steps.toml --stop-at-end -- "$@"; }

case_daemon_and_its_wrapper_pass() {
    build succeeds '' 'exit(0)'
    for program in ./follows ./succeeds './follows; exit $?' 'sh -c "./follows || exit"; exit $?'; do
        passes run sh -c "$program"
    done
    passes search --runs 10 -- ./follows
}

case_daemon_passes_after_short_use_of_another_service() {
    sed -e '1i #include <corosync/cmap.h>' -e 's/for (;; sleep(1))/daemon(1, 1); &/' \
        -e 's/quorum_dispatch(/{ cmap_handle_t map; cmap_initialize(\&map); cmap_finalize(map); } &/' daemon.c > forks.c
    cc -w -o forks forks.c -DON_NO_QUORUM= '-DON_NO_COROSYNC=exit(1)' -lquorum -lcmap
    passes run ./forks
}

case_later_steps_test_the_restarted_daemon() {
    build crashes 'drop_lease()' 'exit(1)'
    dies_of SEGV run ./crashes
}

case_script_that_fails_afterwards_is_not_excused() {
    exits 3 run sh -c './follows; exit 3'
    exits 1 run sh -c './follows; grep -q absent steps.toml; exit $?'
}

case_daemon_that_gives_up_on_starting_corosync_is_not_excused() {
    build impatient '' 'cs_error_t result; while ((result = quorum_initialize(&handle, &callbacks, &type)) == CS_ERR_LIBRARY) usleep(50); if (result != CS_OK) exit(1)'
    printf 'cluster.nodes = 3\nstep = [{ restart = 1 }]\n' > steps.toml
    exits 1 run ./impatient
}

case_error_beside_paused_corosync_is_not_excused() {
    printf 'cluster.nodes = 3\nstep = [{ at = "2s", pause = 1 }, { at = "4s", resume = 1 }]\n' > steps.toml
    exits 3 run sh -c './follows & sleep 3; kill $!; exit 3'
}

case_job_that_has_disconnected_is_not_restarted() {
    echo 'cluster.nodes = 1
        step = [{ at = "2s", kill = 1 }, { at = "9s", up = 1 }]
        program = [{ command = "corosync-quorumtool -s; mkdir once && sleep 5" }]' > job.toml
    passes quorate run -q --scenario job.toml
}

case_expected_status_is_not_restarted() {
    echo 'expect.exit_code = 1' >> steps.toml
    passes run sh -c 'echo >> starts; exec ./follows'
    test "$(wc -l < starts)" = 1
}

case_search_finds_early_success() {
    build quits 'exit(0)'
    for nodes in 1 all; do
        fails search --runs 20 --operations partition --node $nodes -- ./quits
        has 'exit_code = 0'
    done
}

case_background_job_of_shell_is_judged() {
    build errs 'exit(1)'
    name=(--name "job-$$")
    quorate serve --detach "${name[@]}" --owner $$ --pace manual > /dev/null
    exits 3 quorate exec "${name[@]}" -- sh -c 'corosync-quorumtool -s; exit 3'
    quorate exec "${name[@]}" -- ./errs &
    quorate ctl "${name[@]}" wait --connected 1
    quorate ctl "${name[@]}" partition 1 2,3
    quorate ctl "${name[@]}" wait
    fails quorate ctl "${name[@]}" stop
    has 'errs ended with 1'
}

case_client_gets_answers_of_outside_server() {
    python3 mock.py serve &
    await test -s port
    for family in unix tcp; do
        passes quorate run -q --pace idle -- python3 mock.py "$family"
        lacks warning
        exits 3 quorate run -q --pace idle -- sh -c "python3 mock.py $family && exit 3"
    done
    # Between its requests, the client sleeps for hours with an open connection.
    passes quorate run -q --pace idle -- python3 mock.py tcp-kept-open
    lacks warning
}

case_failure_beside_outside_server_is_no_verdict() {
    python3 -c 'import socket, time; s = socket.socket(socket.AF_UNIX); s.bind("mock"); s.listen(); time.sleep(300)' &
    await test -S mock
    call='import socket; s = socket.socket(socket.AF_UNIX); s.settimeout(3); s.connect("mock")'
    passes quorate run -q --pace idle -- python3 -c "$call"
    breaks quorate run -q --pace idle -- python3 -c "$call; s.recv(1)"
    has 'no verdict: answers from a server outside the run'
}

case_script_goes_on_soon_after_exec_in_pipe() {
    printf 'cluster.nodes = 3\nstep = [{ at = "1m", kill = [2, 3] }]\n' > late.toml
    passes quorate run -q --scenario late.toml -- sh -c ': > log; (sleep 2; echo ready > log) &
        quorate exec --node 2 -- tail -f log | grep -q ready; quorate status'
}
