#!/bin/bash
# What a run does without options: corosync 3.1, the seeded schedule, and the retry of old finds.
printf 'cluster.nodes = 3\nexpect.allow = ["no-connection"]\nstep = [{ at = "1s", partition = [[1], [2, 3]] }]\n' > split.toml

case_votes_above_255_split_the_brain() {
    printf 'cluster = { nodes = 3, votes = 200 }\nstep = [{ partition = [[1], [2], [3]] }]\n' > votes.toml
    for words in corosync-3.2 corosync-main corosync-3.1,uint8-quorum,lost-tracking,wrapping-votes,no-extra-info; do
        fails quorate run -q --scenario votes.toml --compat "$words"
    done
    fails quorate run -q --scenario votes.toml
    has 'quorate at once'
}

case_seed_decides_unless_plain() {
    for schedule in seeded plain; do
        sed "1i schedule = '$schedule'" split.toml > "$schedule.toml"
    done
    for seed in 1 2 3 4; do
        for name in split seeded plain; do
            quorate run --scenario "$name.toml" --seed "$seed" &>> "$name.events"
        done
    done
    cmp split.events seeded.events
    exits 1 cmp split.events plain.events
}

case_only_written_key_turns_labels_on() {
    for schedule in '' 'schedule = "plain"' 'schedule = "seeded"'; do
        { echo "$schedule"; cat split.toml; } > s.toml
        quorate run -q --scenario s.toml -- sh -c 'echo one; echo two >&2' >> stdout 2>> stderr
    done
    test "$(grep -cx one stdout) $(grep -cx two stderr)" = '2 2'
    has 'node 1     sh: two' stdout
}

case_step_at_start_is_on_time_after_short_program() {
    printf 'cluster.nodes = 3\nexpect.allow = ["no-connection"]\nstep = [{ after = "0s", kill = 3 }]\n' > s.toml
    passes quorate run --scenario s.toml -- true
}

case_plain_refuses_stalls() {
    printf 'schedule = "plain"\nstalls = true\ncluster.nodes = 1\n' > s.toml
    is_refused quorate run --scenario s.toml
    has 's.toml:1'
}

case_schedule_does_not_excuse_killed_test() {
    for schedule in '' 'schedule = "plain"' 'schedule = "seeded"'; do
        { echo "$schedule"; sed 's/partition = .*]]/power_off = 1/' split.toml; } > s.toml
        dies_of KILL quorate run -q --scenario s.toml -- sleep 10
        echo 'expect.exit_code = 137' >> s.toml
        passes quorate run -q --scenario s.toml --stop-at-end -- sleep 10
    done
}

case_old_find_passes_only_with_other_seeds() {
    cat > find.toml << 'END'
found_by = "quorate 0.1.5"
random = "seeded"
cluster = { nodes = 1, seed = 7 }
expect = { allow = ["no-connection"], exit_code = 0 }
main.command = ["sh", "program.sh"]
END
    # The program passes only with the seed of its first run.
    cat > program.sh << 'END'
number=$(od -An -N8 /dev/urandom)
test -e first || echo "$number" > first
test "$number" = "$(cat first)"
END
    sed "s/quorate 0.1.5/$(quorate --version)/" find.toml > new.toml
    passes quorate run -q --scenario new.toml
    lacks 'other seeds'
    fails quorate run -q --scenario find.toml --junit report.xml
    has 'the variant with seed'
    has '<failure' report.xml
    passes quorate run -q --scenario find.toml -- true
    has 'in 100 runs with other seeds'
    # The retries run one at a time, and on the nodes that the run has chosen.
    echo "flock -n lock.\$QUORATE_NODE sleep 1" > program.sh
    passes quorate run -q --scenario find.toml --node all
}
