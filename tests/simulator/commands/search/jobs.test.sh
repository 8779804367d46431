#!/bin/bash
# --jobs limits the runs at once, and does not change what a seed finds.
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
        JOBS=$jobs fails search --scenario s.toml --jobs $jobs --runs 12 --operations partition --finds finds$jobs
        has 'replays failed'
        test -e place$jobs -a ! -e overlapped
    done
    diff finds[12]/*/scenario.toml
}

case_first_failure_does_not_depend_on_jobs() {
    build daemon 'exit(3)'
    for jobs in 1 3; do
        fails quorate search --seed 40 --jobs $jobs --output found$jobs.toml -- ./daemon
    done
    cmp found1.toml found3.toml
}
