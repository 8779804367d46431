#!/bin/bash
# A program meets the same at its start and its end in the simulation as on real daemons.
cc sender.c -lcpg -o sender
clusters=(--real '--seed='{1,2,3})

case_program_that_starts_with_its_node_is_admitted() {
    cat > boot.toml << 'END'
settle = "1s"
stalls = true
cluster.nodes = 2
program = [{ command = ["./sender"] }]
step = [{ power_off = 2 }, { after = "1s", power_on = 2, connected = 2 }]
END
    for daemons in "${clusters[@]}"; do
        passes quorate run "$daemons" --scenario boot.toml
    done
}

case_exit_loses_multicasts_and_leave_does_not() {
    cat > send.sh << 'END'
./sender > received &
until corosync-cpgtool | grep -q last; do sleep 0.1; done
for end in exit leave finalize; do
    for _ in $(seq 100); do ./sender $end; done
done
until test "$(grep -c finalize received)" = 5000; do sleep 0.1; done
kill $!
END
    printf 'schedule = "seeded"\ncluster.nodes = 1\nexpect.allow = ["unread-events"]' > send.toml
    for daemons in "${clusters[@]}"; do
        passes quorate run "$daemons" --scenario send.toml --timeout 2m -- sh send.sh
        test "$(grep -c leave received)" = 5000
        test "$(grep -c exit received)" -lt 5000
        test "$daemons" = --real || has 'of sender, because it reads nothing from a closed connection; call cpg_finalize'
    done
    passes quorate run --scenario send.toml --check-determinism -- sh send.sh
}

case_exit_with_libraries_of_quorate_loses_nothing() {
    cat > send.sh << 'END'
./sender > received &
until corosync-cpgtool | grep -q last; do sleep 0.1; done
SECONDS=0
for _ in $(seq 20); do ./sender return; done
echo $SECONDS > virtual-seconds
sleep 2
kill $!
END
    printf 'schedule = "seeded"\ncluster.nodes = 1\nexpect.allow = ["unread-events"]\n' > send.toml
    { cat send.toml; echo 'fault = [{ function = "cpg_mcast_joined", delay = "10ms" }]'; } > delayed.toml
    for scenario in send.toml delayed.toml; do
        passes quorate run --libraries quorate --scenario $scenario -- bash send.sh
        test "$(grep -c return received)" = 1000
        test "$(< virtual-seconds)" -lt 5
    done
}

# Quorate's cpg_join first counts the members, which is no call of the program.
case_join_meets_same_faults_with_either_library() {
    cat > join.toml << 'END'
cluster.nodes = 1
expect.allow = ["untested"]
fault = [
    { function = "cpg_membership_get", delay = "5s" },
    { service = "cpg", nth = 2, delay = "1s" },
]
END
    for libraries in installed quorate; do
        passes quorate run --libraries $libraries --scenario join.toml --log $libraries.jsonl -- ./sender finalize
        grep -E '"(request|reply|fault)"' $libraries.jsonl | cut -d, -f2- > $libraries.calls
    done
    has 'cpg_mcast_joined is delayed' quorate.calls
    diff installed.calls quorate.calls
}

case_next_program_sees_expected_votes_of_previous_one() {
    printf 'cluster.nodes = 3\nsetup = [{ leave = [2, 3] }]' > alone.toml
    for daemons in "${clusters[@]}"; do
        passes quorate run "$daemons" --scenario alone.toml -- \
            sh -c 'corosync-quorumtool -e 1; corosync-quorumtool -s'
        grep 'Quorate: *Yes' out
    done
}
