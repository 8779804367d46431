#!/bin/bash
# `allow = ["abort"]` excuses an abort, and nothing else.
# shellcheck disable=SC2016 # The programs expand their own variables.
# scenario ALLOWED [COMMAND]: ./service loses its quorum on node 1, and must be connected in the end.
scenario() {
    cat > s.toml << END
cluster.nodes = 3
program = [{ command = "${2:-exec ./service}", nodes = [1], restart_after = "10s" }]
step = [{ partition = [[1], [2, 3]] }, { heal = true }, { after = "15s", connected = 1 }]
expect.allow = [$1]
END
}
build service 'die()'

case_allowed_abort_passes_and_restarts() {
    for command in 'exec ./service' './service; exit' './service & exit'; do
        scenario '"abort"' "$command"
        passes quorate run --scenario s.toml
        lacks warning
    done
}

case_abort_fails_unasked_and_report_does_not_advertise_word() {
    scenario '"restart"'
    dies_of ABRT quorate run --scenario s.toml
    lacks '"abort"'
    dies_of ABRT quorate run -- sh -c 'kill -ABRT $$'
}

case_other_crash_fails() {
    build service 'drop_lease()'
    scenario '"abort"'
    dies_of SEGV quorate run --scenario s.toml
}

case_sanitizer_that_aborts_fails() {
    cc -w -fsanitize=address -o service daemon.c '-DON_NO_QUORUM=nodes = malloc(1), nodes[1] = 0' -DON_NO_COROSYNC= -lquorum
    scenario '"abort"' 'ASAN_OPTIONS=$ASAN_OPTIONS:abort_on_error=1 exec ./service'
    sanitizer_report=66
    exits $sanitizer_report quorate run --scenario s.toml
    has heap-buffer-overflow
}

case_main_program_may_abort() {
    scenario '"abort"'
    sed -i '/^program/d; s/, { after.*]/]/' s.toml
    passes quorate run --scenario s.toml --stop-at-end -- ./service
}

case_served_cluster_allows_abort_of_daemon() {
    printf 'cluster.nodes = 3\nexpect.allow = ["abort"]' > s.toml
    ctl=(quorate ctl --name "abort-$$")
    quorate serve --detach --name "abort-$$" --owner $$ --pace manual --scenario s.toml
    (eval "$(quorate env --name "abort-$$")"; ./service &)
    "${ctl[@]}" wait --connected 1
    "${ctl[@]}" kill 2 3
    "${ctl[@]}" wait
    passes "${ctl[@]}" stop
    lacks SIGABRT
}

case_abort_before_first_step_is_untested() {
    scenario '"abort"' 'mkdir once && kill -ABRT $$; exec ./service'
    breaks quorate run --scenario s.toml
    has 'has aborted before the first step'
}

case_abort_of_one_daemon_does_not_hide_crash_of_another() {
    echo 'trap "kill -SEGV $$" TERM; while :; do sleep 1; done' > crashes-at-stop
    scenario '"abort"' './service & sh crashes-at-stop & exit'
    dies_of SEGV quorate run --scenario s.toml
}
