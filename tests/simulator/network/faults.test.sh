#!/bin/bash
# The programs' own network behaves in the simulation as it does on real daemons.
# requires: ip nft
TOTEM='token: 1000' NODE='ring0_addr: 192.0.2.%;ring1_addr: 2001:db8::%' corosync_conf 1 2 3 > corosync.conf

# scenario CASE [FAULT [REPAIR]]
scenario() {
    cat > s.toml << END
own_network = true
settle = "100ms"
within = "1h"
cluster.config = "corosync.conf"
expect.allow = ["no-connection"]
program = [{ command = "exec python3 observer.py $1" }]
step = [
    { check = 'test -e \$QUORATE_SHARED_DIR/ready' }, ${2:+"{ $2 },"} { check = 'touch \$QUORATE_SHARED_DIR/broken' },
    { check = 'test -e \$QUORATE_SHARED_DIR/waiting', within = "1h" },
    ${3:+"{ $3 },"} { check = 'touch \$QUORATE_SHARED_DIR/repaired' },
    { check = 'cd \$QUORATE_SHARED_DIR && test -e done && cp observed "$PWD"', within = "1h" },
]
END
}

# observes OPTIONS LINE...
observes() {
    touch observed
    # shellcheck disable=SC2086 # There may be no option.
    passes quorate run --scenario s.toml $1
    diff <(sort observed) <(printf '%s\n' "${@:2}" | sort)
}

both_observe() {
    observes --real "$@"
    observes '' "$@"
    lacks 'real time'
    lacks warning
}

case_addresses() {
    scenario addresses
    both_observe 'n2: x' '2001:db8::2: x' '192.0.2.100: x' '2001:db8::100: x' 'n3: ECONNREFUSED' \
        'localhost: ECONNREFUSED' '192.0.2.77: EHOSTUNREACH' \
        'UDP to n2: 50000' 'UDP to 192.0.2.255: 50000' 'UDP to 239.1.1.1: 50000'
}

case_partition() {
    scenario partition 'partition = [[1], [2, 3]]' 'heal = true'
    both_observe 'keepalive: ETIMEDOUT' 'user timeout: ETIMEDOUT' 'connect: ETIMEDOUT' \
        'connect without blocking: ETIMEDOUT' 'UDP: silence' 'still held: True' 'held: x' \
        'blocked: ETIMEDOUT' '10.9.0.: EHOSTUNREACH' '2001:db8:9::: EHOSTUNREACH' \
        'source in 10.9.0.: 10.9.0.1' 'source in 2001:db8:9::: 2001:db8:9::1'
    has 'user timeout took 2 s'
    has 'connect took 3 s'
    passes quorate run -q --scenario s.toml --log log
    passes quorate timeline log
    for change in 'is held' 'goes on' 'has timed out'; do has "192.0.2.2:700 $change"; done
}

case_peer_that_does_not_read() {
    scenario unread
    both_observe 'closed window: ETIMEDOUT' 'short after a signal: True'
}

case_link_down() {
    scenario link 'link_down = { node = 2, link = 0 }'
    both_observe '192.0.2.2: silence' '2001:db8::2: x' '192.0.2.100: EHOSTUNREACH' '2001:db8::100: x'
}

case_cut_in_one_direction() {
    scenario one_way 'cut = { from = 2, to = [1, 3] }'
    both_observe 'answer: silence' 'arrived: True'
}

case_power_cut() {
    scenario power 'power_off = 2' 'power_on = 2'
    both_observe 'old: silence' 'new: silence' 'old after the boot: ECONNRESET' 'idle after the boot: ECONNRESET'
    has 'to 192.0.2.2:700 is reset'
}

case_rebooted_client_connects_from_same_port() {
    scenario reboot 'power_off = 1 }, { power_on = 1'
    both_observe 'same port after the boot: x'
}

case_address_moves_without_announcement() {
    scenario moving 'power_off = 2'
    observes '' 'at once: silence' 'old: ECONNRESET' 'later: x'
}

case_address_arrives_on_node_that_calls_it() {
    scenario arriving 'power_off = 2'
    both_observe {'old 192.0.2.100','old 2001:db8::100'}': ECONNRESET' {'new 192.0.2.100','new 2001:db8::100'}': x' \
        'new 192.0.2.77: EHOSTUNREACH'
}

case_options_hold_nothing_back_by_wall_clock() {
    scenario delays
    both_observe 'corked: x' 'more: x' 'paced: 200000' 'deferred: 192.0.2.1'
}

case_close_lingers_until_heal() {
    scenario lingering 'partition = [[1], [2, 3]]' 'after = "2s", heal = true'
    sed -i /waiting/d s.toml
    both_observe 'close: None'
    has 'close took 3 s'
}

case_close_that_lingers_to_the_end_leaves_no_verdict() {
    scenario lingering 'partition = [[1], [2, 3]]'
    sed -i 's/"1h"/"30s"/' s.toml
    breaks quorate run -q --scenario s.toml
    has 'node 1 waited in close beyond SO_LINGER'
}

case_close_of_duplicate_does_not_linger() {
    scenario shared_linger 'partition = [[1], [2, 3]]' 'heal = true'
    observes '' 'answer: x'
}

case_burst_above_backlog_is_served() {
    scenario burst
    observes '' 'echo: 0123456789abcdefghij'{,,,,,}
}

case_confined_thread_of_ended_main_thread_connects() {
    cc -pthread confined.c -o confined
    scenario addresses
    sed -i 's/^program = .*/program = [{ command = "exec python3 observer.py addresses", nodes = 2 }]/; /^step/,$d' s.toml
    passes quorate run -q --scenario s.toml -- sh -c 'sleep 1; exec ./confined 192.0.2.2'
    has 'echo: x'
}

case_static_program_finds_no_host() {
    cc -static caller.c -o caller
    printf 'own_network = true\ncluster.config = "corosync.conf"\nexpect.allow = ["no-connection"]\n' > s.toml
    exits 1 quorate run -q --scenario s.toml -- ./caller 192.0.2.77
    has 'connect: No route to host'
}

case_timeout_that_cannot_be_told_leaves_no_verdict() {
    cc caller.c -o caller
    printf 'own_network = true\ncluster.config = "corosync.conf"\nstep = [{ partition = [[1], [2, 3]] }]\n' > s.toml
    breaks quorate run -q --scenario s.toml -- sh -c 'sleep 20; ./caller 192.0.2.2'
    has 'node 1 got a reset in place of ETIMEDOUT'
}

case_time_wait_ends_in_virtual_time() {
    scenario time_wait
    observes '' 'after 50 s: EADDRINUSE' 'after 100 s: x'
}

case_seed_varies_time_of_frames() {
    scenario latency
    for seed in 1 2 3 4; do
        passes quorate run -q --scenario s.toml --seed $seed
        cat observed >> latencies
    done
    test "$(sort -u latencies | wc -l)" -gt 1
    awk '$1 < 100 { exit 1 }' latencies
}

case_power_cut_loses_frames_under_way() {
    scenario last_words
    sed -i '/^step/,$d' s.toml
    cat >> s.toml << END
step = [
    { check = 'test -e \$QUORATE_SHARED_DIR/ready' }, { after = "10ms", power_off = 1 },
    { after = "1s", check = 'ls \$QUORATE_SHARED_DIR > "$PWD/files"' },
]
END
    passes quorate run -q --scenario s.toml
    has datagram1 files
    test "$(grep -c datagram files)" -lt "$(grep -c sent files)"
}

case_default_limits_expire_in_virtual_time() {
    scenario defaults 'partition = [[1], [2, 3]]'
    observes '' 'connect: ETIMEDOUT' 'data: ETIMEDOUT'
    grep -E 'connect took 1[23][0-9] s' out
    grep -E 'data took 9[2-9][0-9] s' out
}

case_seed_repeats_burst_and_long_send() {
    scenario stream
    observes --check-determinism 'echoed: 9830400' AF_INET{,6}': equal: True, joined: True'
}

case_stream_passes_firewall_that_drops_large_frames() {
    scenario filtered
    both_observe 'echoed: 10000'
}

case_stream_passes_node_that_forwards_it() {
    scenario forwarded
    both_observe 'echoed: 5000'
}

# Node 2 answers one datagram with 1,100 copies, all before the simulator can take one.
case_lost_frame_leaves_no_verdict() {
    { echo 'table ip t { chain c { type filter hook input priority 0;'; seq 1100 | sed 's/.*/udp dport 9 dup to 192.0.0.1/'; echo '}; }'; } > rules
    cat > s.toml << END
own_network = true
cluster.nodes = 17
expect.allow = ["no-connection"]
program = [{ command = "nft -f rules && exec sleep 1h", nodes = 2 }]
END
    breaks quorate run -q --scenario s.toml -- bash -c 'sleep 1; echo > /dev/udp/192.0.0.2/9; sleep 1'
    has 'has lost frames by accident'
}

case_reader_with_large_buffer_or_threshold_takes_much() {
    scenario roomy
    both_observe 'large buffer: None' 'threshold: 700000'
}

case_jumbo_frames_arrive() {
    scenario jumbo
    both_observe 'echoed: 500000' 'UDP: 8000'
}

case_node_without_power_is_no_host() {
    scenario dead 'power_off = 2'
    both_observe 'n2: EHOSTUNREACH' '2001:db8::2: EHOSTUNREACH'
}

case_seed_chooses_whether_partition_stops_arp() {
    scenario dead 'partition = [[1], [2, 3]]'
    both_observe 'n2: silence' '2001:db8::2: silence'
    for options in '--seed 1' '--seed 1 --real'; do observes "$options" 'n2: EHOSTUNREACH' '2001:db8::2: EHOSTUNREACH'; done
}

case_send_timeout_ends_connect_in_virtual_time() {
    scenario send_timeout 'partition = [[1], [2, 3]]'
    both_observe 'connect: EINPROGRESS' 'shut down: ECONNRESET'
    has 'connect took 2 s'
}

case_flush_of_neighbours_finds_moved_address() {
    scenario flushing 'power_off = 2'
    both_observe 'at once: silence' 'after the flush: x'
}

case_syn_behind_outgoing_rule_is_repeated_and_seed_repeats() {
    scenario dropped_syn
    both_observe 'drop: x' 'reject: ECONNREFUSED'
    has 'drop took 3 s'
    observes --check-determinism 'drop: x' 'reject: ECONNREFUSED'
}

case_address_passes_through_node_that_calls_it() {
    scenario passing 'power_off = 2'
    both_observe 'arrived: x' 'left: ETIMEDOUT'
}

case_refusals_are_limited_unless_node_turns_that_off() {
    scenario refusals
    both_observe '192.0.2.2: 6' '192.0.2.3: all'
}

case_writer_of_small_segments_blocks_no_earlier_than_on_linux() {
    scenario small_segments
    for seed in 0 2; do observes "--seed $seed" 'unread: None'; done
}
