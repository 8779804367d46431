#!/bin/bash
# What a search prints, and what its overview shows.
# shellcheck disable=SC2016 # The properties expand their own variables.

case_result_leads_with_steps_and_last_words() {
    build daemon 'syslog(LOG_ERR, "lease lost"); write(2, "giving up\n", 10); drop_lease()'
    leads() {
        for text in 'partition the network: node 1 | node 2' 'daemon: giving up' 'lease lost'; do
            has "$text" "$1"
        done
    }
    for nodes in 1 all; do
        rm -rf finds
        fails search --nodes 2 --node $nodes --runs 1 --steps 1 --operations partition --finds finds -- ./daemon
        for file in out finds/.report/index.html finds/*/timeline.html; do
            leads "$file"
        done
        fails search --retry --scenario finds/*
        leads out
    done
    passes quorate timeline finds/*
    has partitioned
    is_refused quorate run --scenario finds/* --log finds/*/scenario.toml
}

case_failure_without_steps_has_output_and_scenario() {
    fails quorate search --nodes 2 -- sh -c 'echo said; exit 3'
    has 'the program fails without any steps: expected sh to succeed, but it ended with 3'
    has 'quorate: node 1: sh: ended with 3' <(grep -A1 -x said out)
    has '[cluster]'
    has 'random = "seeded"'
}

case_flaky_failure_is_called_so() {
    fails quorate search --jobs 1 -- sh -c 'rm toggle 2> /dev/null || ! touch toggle'
    has '5 of 10 replays failed'
    has 'not deterministic'
}

case_summary_names_operations_that_were_left_out() {
    build daemon
    passes search --runs 12 --node all --operations -pause,-kill -- ./daemon
    has 'not tried: kill, pause'
    test "$(grep -cE ' (pause|kill) [0-9]' out || :)" = 0
}

case_steps_after_end_of_program_are_not_counted() {
    # A seeded search would aim its steps at the program's calls.
    printf 'schedule = "plain"\ncluster.nodes = 3\n' > plain.toml
    fails search --scenario plain.toml --runs 3 --operations partition -- quorate status
    has 'partition 0'
}

case_notice_of_runs_is_shown_once() {
    printf '#include <unistd.h>\nint main(void) { return usleep(300000); }' | cc -static -xc - -o sleeper
    build daemon
    passes search --runs 3 --operations partition -- sh -c './sleeper; exec ./daemon'
    test "$(grep -c 'waits in real time' out)" = 1
}

case_failure_is_placed_in_scenario_of_user() {
    printf '%s\n' 'invariant = "sleep 99"' 'cluster.nodes = 1' > s.toml
    fails search --scenario s.toml --runs 1 -- sleep 999
    has 's.toml: invariant'
}

case_two_searches_give_one_overview() {
    build locks 'exit(3)'
    build queue 'exit(4)'
    options=(--nodes 2 --runs 1 --steps 1 --operations partition --finds finds)
    # Both searches of the locks have read the empty directory before the third search begins.
    for job in 1 2; do
        JOB=$job search "${options[@]}" -- sh -c "touch began\$JOB; until test -e go; do :; done; exec ./locks" &> "out$job" &
        await test -e began$job
    done
    fails search "${options[@]}" -- ./queue
    touch go
    wait
    test "$(count_finds)" = 2
    for text in '2 finds, 2 failing' 'ended with 3' 'ended with 4' 'from another search'; do
        has "$text" finds/.report/index.html
    done
}

case_end_of_a_flood_of_output_is_shown() {
    fails search --runs 1 -- sh -c 'head -c 5M /dev/zero; echo; seq 100000; echo the end; exit 3'
    has 'the end'
    grep -E '^\(55[0-9]{5} earlier bytes were cut\)' out
}

case_shared_log_has_the_whole_of_a_long_line() {
    printf 'share_log = true\ncluster.nodes = 2\nexpect.allow = ["no-connection"]\n' > long.toml
    passes search --scenario long.toml --runs 1 --steps 1 --eventually 'grep -q xend "$QUORATE_SHARED_DIR/log.jsonl"' -- \
        sh -c 'head -c 100000 /dev/zero | tr -c x x; echo end; exec sleep 1d'
}
