#!/bin/bash
# The histories that a search generates, varies and shrinks are valid, and fail only broken programs.
# shellcheck disable=SC2016 # The programs expand their own variables.
printf 'cluster.nodes = 3\nexpect.allow = ["no-connection"]\n' > plain.toml

case_steps_of_scenario_run_first_and_name_files_beside_it() {
    mkdir own
    corosync_conf 1 2 > own/corosync.conf
    cat > own/right.toml << 'END'
cluster.config = "corosync.conf"
step = [{ at = "1s", kill = 2 }, { pace = "idle", expect = { node = 1, quorate = false } }]
expect.exit_code = 3
END
    sed 's/quorate = false/quorate = true/' own/right.toml > own/wrong.toml
    passes search --scenario own/right.toml --runs 5 --invariant true -- sh -c 'exit 3'
    fails search --scenario own/right.toml --runs 5 --invariant true -- sh -c 'exit 4'
    fails search --scenario own/wrong.toml --runs 5 --invariant true -- sh -c 'exit 3'
    has 'the program fails without any steps: node 1: quorate: quorate: expected true, found false'
}

case_history_ends_with_all_programs_up() {
    cat > all-run << 'END'
for n in 1 2 3; do grep -q 'State:.[SR]' /proc/$(cat $QUORATE_SHARED_DIR/$n)/status || exit; done
quorate ctl status --json | grep -c '"quorate": true' | grep -x 3
END
    passes search --scenario plain.toml --runs 24 --node all --eventually 'sh all-run' -- \
        sh -c 'echo $$ > $QUORATE_SHARED_DIR/$QUORATE_NODE; exec sleep 999999'
}

case_no_cut_is_made_beside_removed_node() {
    corosync_conf 1 2 3 > three.conf
    corosync_conf 1 2 > two.conf
    printf 'cluster = { config = "three.conf", other_machine = true }\nstep = [{ reload = "two.conf" }]\n' > shrink.toml
    build daemon
    passes search --runs 10 --operations cut,partition,kill --scenario shrink.toml -- ./daemon
}

case_slow_child_is_found() {
    # The program takes for granted that its child has finished after a second.
    cat > s.toml << 'END'
cluster.nodes = 1
expect.allow = ["no-connection"]
[[program]]
command = ["perl", "-MPOSIX", "-e", "for (;;) { fork or _exit(0); sleep 1; waitpid(-1, WNOHANG) > 0 or die }"]
END
    fails search --scenario s.toml --runs 30 --steps 3 --output found.toml
    has 'slow_children = true' found.toml
    head -n 2 found.toml | grep 'needs a slow child.*slow_children = false'
    has 'needs a slow child'
    passes search --scenario s.toml --runs 6 --steps 3 --operations -sigstop
}

case_time_of_slow_children_does_not_count_against_settle() {
    build daemon '' 'exit(0)'
    cat > s.toml << 'END'
slow_children = true
cluster.nodes = 1
program = [{ command = "while ./daemon; do sleep 2; sleep 2.5; done" }]
step = [{ restart = 1 }]
END
    passes search --retry --runs 20 --scenario s.toml
}

case_invariant_with_state_is_not_skipped_in_shrinking() {
    # The invariant fails only if an earlier run of it has seen the node without quorum.
    cat > invariant.sh << 'END'
if quorate status --json | grep -q '"quorate": *false'; then
    touch "$QUORATE_NODE_DIR/was-alone"
else
    test ! -e "$QUORATE_NODE_DIR/was-alone"
fi
END
    build daemon
    fails search --operations partition --invariant 'sh invariant.sh' -- ./daemon
    grep -qE 'shrunk to [12] in' out
    has '10 of 10 replays failed'
}

case_retry_keeps_time_of_check() {
    cat > timed.toml << 'END'
[cluster]
nodes = 3
[[step]]
kill = 1
[[step]]
after = "200ms"
check = "test ! -e $QUORATE_NODE_DIR/late"
END
    build daemon '' 'usleep(201000); system("touch $QUORATE_NODE_DIR/late")'
    passes search --retry --scenario timed.toml -- ./daemon
}

case_clients_get_no_signals() {
    printf '[[program]]\ncommand = "%s"\n' 'sleep 999999' 'mkdir $QUORATE_NODE_DIR/once && exec sleep 999999' >> plain.toml
    cat plain.toml - <<< 'client = true' > client.toml
    passes search --scenario client.toml --runs 8 --operations sigkill,sigterm
    fails search --scenario plain.toml --runs 8 --operations sigkill,sigterm
    has 'File exists'
}

case_generated_step_may_be_late_after_any_expectation() {
    local failures=(kill leave pause restart) times=('' 'after = "1ms"' 'at = "3s"')
    RANDOM=7
    for seed in {1..8}; do
        {
            printf '%s\n' 'cluster.nodes = 5' 'expect.allow = ["no-connection"]'
            for node in $(seq $((5 - RANDOM % 2)) 5); do
                printf '%s\n' '[[step]]' "${failures[RANDOM % 4]} = $node"
                if ((node == 5)); then
                    echo 'expect = { node = 1, quorate = true }'
                else
                    echo "${times[RANDOM % 3]}"
                fi
            done
        } > late.toml
        passes quorate search --seed "$seed" --runs 25 --steps 1 --operations partition --scenario late.toml -- sleep 1d
    done
}

case_invariant_in_turn_reaches_each_node_and_may_wait() {
    build daemon
    cat > count.sh << 'END'
echo "$QUORATE_NODE" | cat >> examined
state=$(quorate status 2>&1 | head -n 1)
sleep 0.01 | cat
test -n "$state"
END
    passes search --runs 4 --jobs 1 --node all --operations kill,up,partition --invariant 'sh count.sh' -- ./daemon
    lacks 'out of turn'
    for node in 1 2 3; do test "$(grep -c $node examined)" -gt 10; done
    # Only the last node ever breaks the rule, and only while it has no quorum.
    fails search --runs 20 --node all --operations partition --invariant 'test $QUORATE_NODE != 3 || quorate status' -- ./daemon
    has '10 of 10 replays failed'
}

case_invariant_may_rely_on_its_run_on_the_first_node() {
    build daemon
    cat > same-moment.sh << 'END'
test "$QUORATE_NODE" != 1 || date +%s > "$QUORATE_SHARED_DIR/moment"
test $(($(date +%s) - $(cat "$QUORATE_SHARED_DIR/moment"))) -le 1
END
    passes search --runs 3 --steps 4 --node all --operations partition --invariant 'sh same-moment.sh' -- ./daemon
}
