#!/bin/bash
# Each boot of a node has its own monotonic clock and id, and a process takes time to start.
# requires: c++
# shellcheck disable=SC2016 # The programs expand their own variables.
scenario() { printf '%s\n' 'cluster.nodes = 3' 'expect.allow = ["no-connection"]' "$@" > s.toml; }
run() { passes quorate run -q --scenario s.toml "$@"; }

case_uptime_differs_between_nodes_and_starts_again_after_power_cut() {
    scenario 'program = [{ command = "exec python3 boot.py >> boots$QUORATE_NODE" }]' \
        'step = [{ at = "10s", power_off = [1, 2] }, { at = "20s", restart = 3 }, { at = "100s", power_on = 1 },' \
        '{ at = "200s", up = 2 }, { at = "210s", start_program = { node = 2 } }, { at = "220s", heal = true }]'
    for round in first second; do
        run --seed 1
        cat boots? > $round
        rm boots?
    done
    cmp first second
    test "$(cut -d ' ' -f 1 first | xargs)" = '86400 30 172800 40 259200'
    run --seed 2
    test "$(cat first boots? | cut -d ' ' -f 2 | sort -u | wc -l)" = 10
}

case_survivor_of_power_cut_keeps_its_clock() {
    quorate serve --detach --name "clocks-$$" --owner $$ --pace manual > /dev/null
    mkfifo go
    quorate exec --name "clocks-$$" --node 2 -- sh -c 'touch ready; read _ < go; read up _ < /proc/uptime; echo ${up%.*}' > old &
    await test -e ready
    quorate ctl --name "clocks-$$" power-off 2
    quorate ctl --name "clocks-$$" power-on 2
    quorate exec --name "clocks-$$" --node 2 -- cut -d . -f 1 /proc/uptime > new
    echo > go
    wait $!
    test "$(cat old new | xargs)" = '172800 30'
}

case_commands_in_a_row_read_later_times() {
    echo 'for i in 1 2 3 4 5; do date +%s%6N; done > times; sort -cu times' > script
    scenario 'step = [{ check = "sh script" }]'
    run
    scenario 'schedule = "plain"'
    run -- sh script
    quorate serve --detach --name "clocks-$$" --owner $$ --pace manual > /dev/null
    passes quorate exec --name "clocks-$$" -- sh script
}

case_random_device_follows_seed() {
    printf '#include <iostream>\n#include <random>\nint main() { std::random_device d; std::cout << d() << "\\n" << d() << "\\n"; }' |
        c++ -x c++ - -o draw
    scenario 'random = "seeded"'
    for seed in 1 1 2; do run --seed $seed -- sh -c './draw >> seeded'; done
    test "$(sort -u seeded | wc -l)" = 4
    scenario
    for seed in 1 1; do run --seed $seed -- sh -c './draw >> unseeded'; done
    test "$(sort -u unseeded | wc -l)" = 4
}

case_phase_begins_after_all_earlier_readings() {
    cat > script <<'END'
for i in $(seq 100); do date +%s.%N > before; done
END
    cat > s.toml <<'END'
cluster.nodes = 2
expect.allow = ["no-connection"]
settle = "0s"
eventually = "awk '{ getline before < \"before\"; exit $2 + 0.0000005 < before }' $QUORATE_PHASE_FILE"
step = [{ check = "sh script" }]
END
    passes quorate run -q --scenario s.toml
}
