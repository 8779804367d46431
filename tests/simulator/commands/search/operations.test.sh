#!/bin/bash
# A search spends its steps where they can matter.
# shellcheck disable=SC2016 # The programs expand their own variables.
printf 'cluster.nodes = 3\nexpect.allow = ["no-connection"]\n' > plain.toml

# tried KIND: whether the summary of the last search counts this operation.
tried() { sed '/not tried/,$d' out | grep -qw "$1"; }

case_program_without_corosync_gets_only_named_operations_of_corosync() {
    passes search --scenario plain.toml --runs 6 --node all -- sleep 1d
    has 'not tried: up, kill, leave, restart, pause, flow_control, late_reader,'
    tried sigkill
    passes search --scenario plain.toml --runs 6 --node all --operations default,pause -- sleep 1d
    has 'not tried: up, kill, leave, restart, flow_control,'
    tried pause
}

case_library_counts_without_a_connection() {
    echo 'int main(void) { return pause(); }' | cc -w -xc - -Wl,--no-as-needed -lquorum -o idle
    passes search --scenario plain.toml --runs 6 --node all -- ./idle
    lacks 'by their names'
    tried kill
}

case_late_use_of_corosync_brings_its_operations_back() {
    for schedule in seeded plain; do
        cat - plain.toml <<< "schedule = '$schedule'" > late.toml
        passes search --scenario late.toml --runs 16 --node 1,2 -- sh -c 'sleep 10; quorate status; exec sleep 1d'
        grep -q 'kill [1-9]' <(sed s/sigkill// out)
    done
}

case_bug_behind_outage_of_five_minutes_is_found() {
    cc impatient.c -lquorum -o impatient
    fails search --node all -- ./impatient
    has SIGALRM
}

case_run_reports_what_a_long_outage_would_cost() {
    echo 'int main(void) { for (;;) usleep(100000); }' > ticks.c
    cc -w ticks.c -o dynamic
    cc -w ticks.c -static -o static
    echo 'step = [{ after = "3s", kill = 3 }]' | cat - plain.toml | sed '1i settle = "0s"' > short.toml
    quiet() { quorate run -q --stop-at-end --in-search --scenario short.toml -- "$1" | grep -o '"turns":[^}]*'; }
    quiet ./dynamic | grep -Ex '"turns":[12][0-9],"follows_wall_clock":false'
    quiet ./static | grep '"follows_wall_clock":true'
}
