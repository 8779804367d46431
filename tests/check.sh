#!/bin/bash
# Runs the suites that `cargo test` leaves out, and adds up the results. The last line is "N passed, N failed, N skipped". Exits with 0
# if no test failed and every test program printed its summary. Arguments are passed to the test programs.
set -u

# Cargo runs one test program after another, and the last tests of each leave the processors idle. So it gets this script
# as its runner, which saves each program with its environment as a job.
if [ "${1:-}" = --save-job ]; then
    # No test needs cargo's directories of libraries, which each process of each test would search.
    unset LD_LIBRARY_PATH
    { export -p; printf 'cd %q && exec' "$PWD"; printf ' %q' "${@:3}"; } > "$2/${3##*/}.job"
    exit
fi

cd "$(dirname "$0")/.." || exit
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# run NAME COMMAND...: prints the command's output in one piece, and keeps it in NAME.log, or in NAME.log.failed.
run() {
    local log=$work/$1.log status
    { echo "== $1"; "${@:2}"; } > "$log" 2>&1
    status=$?
    grep -q '^test result: ' "$log" || { echo "$1 ended with $status and without a summary" >> "$log"; status=1; }
    flock "$work" cat "$log"
    [ $status = 0 ] || mv "$log" "$log.failed"
}

# The test targets with `test = false` in a Cargo.toml. `make check-instrumented` runs the suite "instrumented".
mapfile -t suites < <(awk -F '"' '/^\[/ { table = $0 } /^name/ { name = $2 }
    /^test = false/ && table == "[[test]]" && name != "instrumented" { print "--test=" name }' \
    tests/Cargo.toml crates/*/Cargo.toml simulator/*/*/Cargo.toml)
cargo test --workspace "${suites[@]}" \
    --config "target.'cfg(unix)'.runner = ['$PWD/tests/check.sh', '--save-job', '$work']" -- "$@" || exit
SECONDS=0

# run_jobs COUNT JOB...: runs those that have not run yet, COUNT at once.
# shellcheck disable=SC2016 # the inner shell expands $work
run_jobs() {
    basename --suffix=.job "${@:2}" | awk '!seen[$0]++' |
        xargs --max-procs="$1" -I{} bash -c 'run {} bash "$work/{}.job" && rm "$work/{}.job"' || exit
}
export work
export -f run
# Suites that compute run beside the largest one, which often waits for real daemons. Of the others, the longest start first.
run_jobs 2 "$work"/{sim,host_programs,ncssdk,packaging}-*.job
run_jobs 5 "$work"/{votequorum-,released-,hostile-,quorum-,cfg-,}*.job
cat "$work"/*.log* > "$work/all"

read -r passed failed skipped < <(awk '
    /^test result: / { gsub(";", ""); p += $4; f += $6; s += $8 }
    END { print p + 0, f + 0, s + 0 }' "$work/all")

echo
grep -aE '^test .* \.\.\. ignored' "$work/all"
# The reasons once more, so that they are in the last lines. A program that crashed has no list of failures.
shopt -s nullglob
for log in "$work"/*.failed; do
    sed -n '/^failures:$/,/^test result: /p' "$log" | grep -a . || tail -n 30 "$log"
    grep -q '^test result: FAILED' "$log" || failed=$((failed + 1))
done
if [ $((passed + failed)) = 0 ] || { [ "$skipped" != 0 ] && [ "${QUORATE_REQUIRE_ALL:-}" = 1 ]; }; then
    echo "no test ran, or tests were skipped although QUORATE_REQUIRE_ALL is set"
    failed=$((failed + 1))
fi
echo "the tests took $SECONDS s"
echo "$passed passed, $failed failed, $skipped skipped"
[ "$failed" = 0 ]
