#!/bin/bash
# `quorate status` shows the links as corosync-cfgtool does, in the simulation and on real daemons.
# requires: ip corosync-cfgtool corosync-cmapctl unshare
# shellcheck disable=SC2016 # The programs expand their own variables.
export NODE='ring0_addr: 192.0.2.%;ring1_addr: 198.51.100.%'
corosync_conf 1 2 3 > links.conf
cat > links.py << 'END'
import json, sys
for node in json.load(sys.stdin)["nodes"]:
    for link in node["links"]:
        state = " connected" * link["connected"]
        print(f"LINK: {link['number']} udp ({link['source']}->{link['destination']}) enabled{state}")
END
cat > compare << 'END'
# Waits until the tool shows this number of connected links, and compares all links.
links() { corosync-cfgtool -n | grep -o 'LINK.* enabled\( connected\)\?'; }
until test "$(links | grep -c connected)" = "$1"; do sleep 0.2; done
links > "tool-$1"
quorate status --json | python3 links.py | diff "tool-$1" -
END

case_failed_link_is_shown() {
    for daemons in --pace=idle --real; do
        passes quorate run -q $daemons --timeout 5m --config links.conf --other-machine -- sh -ec '
            sh -e compare 4
            quorate ctl do "link_down = { node = 2, link = 1 }"
            sh -e compare 3
            quorate status'
        test "$(wc -l < tool-3)" = 4
        has 'n2 [link 1 down]'
        lacks 'n3 [link'
    done
}

case_node_that_has_never_been_seen_is_listed() {
    sed 's/^nodeid: 3/&\nquorum_votes: 0/' links.conf > absent.conf
    for daemons in --pace=idle --real; do
        passes quorate run -q $daemons --timeout 5m --config absent.conf --other-machine -- sh -ec '
            quorate ctl kill 3 1
            quorate ctl up 1
            until quorate status; do sleep 0.2; done
            test "$(corosync-cfgtool -s | grep -c "3:.*disconnected")" = 2'
        grep -qE '3 +dead +0 +n3 \[link 0 down\] \[link 1 down\]' out
    done
}

case_removed_node_is_omitted_and_causes_no_error_in_log_of_corosync() {
    corosync_conf 1 2 > removed.conf
    passes quorate run -q --real --timeout 5m --config links.conf --other-machine -- sh -ec '
        quorate ctl leave 3
        quorate ctl wait
        quorate ctl reload removed.conf
        quorate ctl wait
        complaints() { grep -c "Unable to find host 3" "$QUORATE_NODE_DIR/corosync.log" || :; }
        before=$(complaints)
        quorate status
        sleep 1
        test "$(complaints)" = "$before"'
    has ' n2'
    lacks dead
}

case_udpu_has_only_address_of_peer() {
    TOTEM='transport: udpu' NODE='' corosync_conf 1 2 3 > udpu.conf
    for daemons in --pace=idle --real; do
        passes quorate run -q $daemons --config udpu.conf --other-machine -- sh -c 'quorate status --json | python3 links.py'
        has '(None->192.0.2.3) enabled connected'
    done
}

case_corosync_that_cannot_tell_does_not_fail_command() {
    printf 'cluster.nodes = 3\nfault = [{ service = "cfg", error = "CS_ERR_NOT_SUPPORTED" }]\n' > old.toml
    passes quorate run -q --scenario old.toml -- quorate status --json
    test "$(grep -o '"links": *null' out | wc -l)" = 3
}

case_corosync_without_quorum_provider_is_not_taken_for_stopped() {
    NODE='ring0_addr: 127.0.0.1' SECTIONS='system {;sched_rr: no;state_dir: /run;};logging {;to_syslog: no;}' \
        corosync_conf 1 | grep -v provider > plain.conf
    exits 1 unshare --map-root-user --net --mount --pid --fork --kill-child --mount-proc sh -c '
        ip link set lo up && mount -t tmpfs none /run && mount -t tmpfs none /dev/shm || exit 2
        corosync -f -c plain.conf & daemon=$!
        until corosync-cmapctl -g runtime.config.totem.token; do kill -0 $daemon || exit 2; sleep 0.1; done
        quorate status'
    has 'corosync runs without a quorum provider'
    lacks 'is corosync running'
}
