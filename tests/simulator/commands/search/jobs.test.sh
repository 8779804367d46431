#!/bin/bash
# Each run's server takes one of as many locks as there are jobs, and keeps it until it ends.
cat > server.sh << 'END'
for place in $(seq "$JOBS"); do
    exec 9> "place$place"
    flock -n 9 && exec sleep 100000
done
touch overlapped
END
cat > s.toml << 'END'
invariant = "quorate status"
cluster.nodes = 3
program = [{ command = "exec sh server.sh", nodes = [1], client = true }]
END

case_shrinking_and_replays_count_as_jobs() {
    for jobs in 1 2; do
        JOBS=$jobs exits 123 search --scenario s.toml --jobs $jobs --runs 12 --operations partition --finds finds$jobs
        has 'replays failed'
        test -e place$jobs -a ! -e overlapped
    done
    diff finds[12]/*/scenario.toml
}

case_failure_is_placed_in_scenario_of_user() {
    JOBS=1 exits 123 search --scenario s.toml --runs 1 --eventually 'sleep 99' --within 1s
    lacks /dev/stdin
    sed -i 's/quorate status/sleep 99/' s.toml
    JOBS=1 exits 123 search --scenario s.toml --runs 1
    has 's.toml: invariant'
}
