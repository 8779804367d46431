#!/bin/bash
# --duration ends the work on finds too, and a later search finishes it.

case_search_without_limit_of_runs_ends() {
    build daemon
    passes search --duration 2s -- ./daemon
    has 'runs from seed 1 for at most 2s'
}

case_endless_variants_of_one_find_leave_time_for_second_find_and_new_history() {
    build daemon 'exit(3)' 'reconnect(); exit(4)'
    fails search --finds finds --steps 2 --operations restart,partition --runs 16 -- ./daemon
    build daemon 'if (system("mkdir once")) for (;;) {}' 'reconnect(); exit(4)'
    fails search --finds finds --operations up --duration 2s -- ./daemon
    has 'no time for 100 more seeds'
    has 'warning: not examined: finds/'
    has 'still fails'
    lacks 'covered by 0 runs'
}

case_next_search_shrinks_find_that_got_no_time() {
    build daemon 'exit(3)'
    options=(--finds finds --nodes 2 --operations partition)
    fails search "${options[@]}" --duration 1ms -- ./daemon
    has 'not shrunk yet'
    fails search "${options[@]}" --runs 0 -- ./daemon
    has '10 of 10 replays' finds/*/find.json
}
