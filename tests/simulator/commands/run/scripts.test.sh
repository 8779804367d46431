#!/bin/bash
# The verdict of a run whose main program is a shell script.
# shellcheck disable=SC2016 # The programs expand their own variables.

# ends_service_by COMMAND: writes a scenario whose service runs this command at SIGTERM.
ends_service_by() {
    echo "trap '$1' TERM; quorate status; while :; do sleep 1; done" > service
    printf 'cluster.nodes = 3\nprogram = [{ command = ["sh", "service"], nodes = [1] }]\nexpect.allow = ["no-connection"]\n' > service.toml
}

case_crash_of_service_at_end_of_script_fails() {
    ends_service_by 'kill -ABRT $$'
    dies_of ABRT quorate run -q --scenario service.toml -- sleep 30
}

case_error_of_service_at_end_of_script_passes() {
    ends_service_by 'exit 1'
    passes quorate run -q --scenario service.toml -- sleep 30
}

case_failure_in_background_is_not_blamed_on_script() {
    build client 'exit(1)'
    printf 'cluster.nodes = 3\nstep = [{ after = "1m", leave = [2, 3] }]\nexpect.exit_code = 0\n' > restart.toml
    fails quorate run -q --stop-at-end --scenario restart.toml --tap tap -- sh -c './client & sleep 5'
    has 'sh: a process in its background ended with 1 at 60'
    has 'can `kill` it and `wait` for it'
    lacks 'it ended with 1' tap
}

case_busy_script_is_no_endless_run() {
    # The script works for longer than the five real seconds after which a run can be reported.
    (sleep 8; touch enough) &
    echo 'cluster.nodes = 3' > three.toml
    passes quorate run -q --scenario three.toml -- sh -c 'until test -e enough; do quorate status > /dev/null || exit; done'
    lacks 'may never end'
}
