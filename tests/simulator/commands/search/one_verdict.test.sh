#!/bin/bash
# A find gets the same verdict from `quorate run`, `--retry` and `--finds`.
# requires: ip
# shellcheck disable=SC2016 # The programs expand their own variables.

# same VERDICT: runs the only find in each way.
same() {
    local find=(finds/*/scenario.toml)
    "$1" quorate run -q --scenario "${find[0]}"
    for jobs in 1 2; do
        "$1" search --retry --runs 6 --jobs $jobs --scenario "${find[0]}"
        "$1" search --finds finds --runs 0 --jobs $jobs
    done
}
build daemon
build broken 'abort()'

case_check_may_read_file_that_parallel_runs_would_share() {
    echo 'echo "$QUORATE_NODE_DIR" > state; exec ./broken' > service
    printf '%s\n' 'cluster.nodes = 3' '[[step]]' "check = 'grep -qx \"\$QUORATE_NODE_DIR\" state'" > check.toml
    fails search --finds finds --runs 20 --jobs 1 --operations partition --scenario check.toml -- sh service
    test "$(count_finds)" = 1
    same fails
    cp daemon broken
    same passes
    test "$(grep -c 'no longer fails' out)" = 1
}

case_invariant_runs_on_first_node_of_program_also_after_it_has_moved() {
    echo 'touch "$QUORATE_NODE_DIR/corrupt"; exec ./daemon' > service
    words=(--node '2,3' --invariant '! test -e "$QUORATE_NODE_DIR/corrupt"' -- sh service)
    fails quorate run -q "${words[@]}"
    fails search --finds finds --runs 3 "${words[@]}"
    same fails
    fails search --finds finds --runs 0 --node 1,3 -- sh service
    fails search --retry --runs 2 --scenario finds/*/scenario.toml --node 1,3 -- sh service
}

case_command_that_begins_with_cd_replaces_no_other_such_command() {
    scenario() { echo 'cluster.nodes = 3'; printf '[[program]]\ncommand = "cd . && exec ./%s"\n' "$@"; }
    scenario broken daemon > both.toml
    scenario daemon broken > swapped.toml
    scenario daemon > one.toml
    fails search --finds finds --runs 5 --operations partition --scenario both.toml
    for file in swapped.toml one.toml; do
        fails search --finds finds --runs 0 --scenario $file
        has SIGABRT
    done
}

case_find_has_no_secret_key_and_replays_on_real_daemons() {
    TOTEM="crypto_cipher: aes256;crypto_hash: sha256;key: $(printf 'madeupword%.0s' {1..13})" corosync_conf 1 2 > secret.conf
    fails search --config secret.conf --other-machine --operations leave --runs 20 --finds finds --junit report.xml -- ./broken
    lacks madeupword report.xml <(find finds -type f -exec cat {} +)
    fails quorate run -q --scenario finds/*/scenario.toml
    fails quorate run -q --real --scenario finds/*/scenario.toml
    has SIGABRT
}
