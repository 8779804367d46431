#!/bin/bash
# A run that hangs is a find, and a run that is only slow is none.
printf '%s\n' 'cluster.nodes = 2' 'step = [{ kill = 2 }]' > loss.toml

case_livelock_is_find_that_keeps_its_timeout() {
    build daemon 'signal(SIGTERM, SIG_IGN); for (;;) {}'
    fails quorate search --retry --runs 0 --timeout 2 --scenario loss.toml -o found.toml -- ./daemon
    has 'ends within 2s of real time'
    fails quorate search --retry --scenario found.toml
    has 'ends within 2s of real time'
}

case_program_that_outlasts_scenario_is_find() {
    fails quorate search --seed 1 --timeout 2 --runs 1 -- sh -c "trap '' TERM; while :; do sleep 1000; done"
    has 'it had not stopped 90s after SIGTERM'
}

case_deadlock_in_single_run_is_find_because_no_load_explains_it() {
    build daemon 'if (mkdir("once", 0700) == 0) { signal(SIGTERM, SIG_IGN); pause(); }'
    fails quorate search --seed 1 --nodes 2 --runs 1 --steps 1 --operations partition --timeout 5 -- ./daemon
    has '0 of 3 replays failed'
}

case_program_that_ignores_sigterm_is_not_replayed() {
    build daemon
    fails search --runs 1 -- env --ignore-signal=TERM ./daemon
    has 'it had not stopped 90s after SIGTERM'
    lacks stop_timeout
    lacks 'replays failed'
    lacks replaying
}

case_slow_run_is_no_find() {
    # Each step takes more than 0.2 s of real time, and all of them together exceed the timeout.
    build daemon
    {
        echo 'cluster.nodes = 1'
        for _ in {1..16}; do
            printf '%s\n' '[[step]]' "check = 'bash compute'"
        done
    } > s.toml
    cat > compute << 'END'
ticks() { read -ra stat < /proc/$$/stat; ((stat[13] + stat[14] >= $1)); }
until ticks 20; do :; done
END
    passes quorate search --retry --runs 0 --timeout 3 --scenario s.toml -- ./daemon
    lacks 'too short'
}

case_timeout_that_no_replay_shows_is_no_find() {
    # A history and its second run get no processor, and all later runs do.
    build daemon
    cat > starved << 'END'
echo >> runs
case $(wc -l < runs) in 2 | 3) kill -STOP $$ ;; esac
exec ./daemon
END
    for result in '--finds=finds' '--output=found.toml'; do
        rm -f runs
        TMPDIR=$PWD passes quorate search --seed 1 --jobs 1 --runs 1 --steps 1 --timeout 2 "$result" -- sh starved
        has 'exceeded --timeout, and passed'
        has 'the only run passed'
    done
    test "$(count_finds)" = 0
    test ! -e found.toml
}
