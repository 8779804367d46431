#!/bin/bash
# With two_node, a lone node grants libncssdk's locks only once the other node is known to be down.
# requires: user-namespaces cc corosync ip pacemakerd corosync-quorumtool pgrep nft
quorate export sdk
cc -w holder.c -Isdk/include -Lsdk/lib -Wl,-rpath,"$PWD/sdk/lib" -lncssdk -o holder

# scenario HOLDER STEPS writes a scenario in which node $HOLDER has the lock before the steps.
# With $PACEMAKER set, the nodes have Pacemaker, and node 1 wins a fencing race.
scenario() {
    cat << END
invariant = "test ! -e \$QUORATE_SHARED_DIR/wrong"
$SETTINGS
cluster = { nodes = 2, quorum = { two_node = 1${EXPECTED:+, expected_votes = $EXPECTED} } }
expect = { violations = "any", allow = ["lost-connection", "unread-events"] }
step = [
    ${PACEMAKER:+$(online)}
    ${START:-$(go "$1" holds) $(go $((3 - $1)) waits)}
    $2
]
[[program]]
name = "holder"
command = "until test -e \$QUORATE_NODE_DIR/go; do sleep 0.2; done; exec $WRAPPER ./holder"
END
    test -z "$PACEMAKER" || cat << END
[[program]]
name = "pacemaker"
command = "mkdir -p /var/lib/pacemaker/cib /var/lib/pacemaker/cores /var/log/pacemaker; install slow.sh /usr/lib/ocf/resource.d/slow/agent; cp -n cib.xml /var/lib/pacemaker/cib; ${PACEMAKERD:-exec pacemakerd}"
private = ["/run", "/var/lib/pacemaker", "/var/log", "/usr/lib/ocf/resource.d/slow"]
users = ["hacluster"]
END
}
check() { echo "{ node = $1, check = '''$2''', within = '2m' },"; }
state() { check "$1" "grep $2 \$QUORATE_SHARED_DIR/state$1"; }
go() { check "$1" "touch \$QUORATE_NODE_DIR/go" && state "$@"; }
online() { check 1 "cibadmin -Q --xpath \"/cib/status[count(node_state[@expected='member']) = 2]\""; }
split='{ partition = [[1], [2]] },'

run() {
    scenario "$1" "$2" > s.toml
    passes quorate run --stop-at-end --timeout 5m --scenario s.toml "${@:3}"
}

without_pacemaker() {
    run 2 "$split $(state 1 refused) $(state 2 refused)
        $(check 1 'quorate status --locks | grep "corosync-quorumtool -e 1"')
        $(check 1 'corosync-quorumtool -e 1') $(state 1 holds) $(state 2 refused)
        { heal = true }, $(state 2 waits) $(state 1 holds)
        $split $(state 1 refused) $(state 2 refused)" "$@"
}
case_administrator_decides_without_pacemaker() { without_pacemaker; }
case_administrator_decides_on_real_daemons() { without_pacemaker --real; }

case_number_in_the_file_is_no_override() {
    EXPECTED=1 run 1 "$split $(state 1 refused) { restart = 2 }, { after = '5s', check = 'true' },
        $(check 2 'quorate status --locks | grep "remove the line .expected_votes: 1"') $(state 2 refused)"
}

fenced() { PACEMAKER=1 run 2 "$split $(state 1 holds)" "$@"; }
case_standby_waits_for_fencing() { fenced; }

case_standby_waits_for_fencing_with_a_seeded_schedule() { SETTINGS='schedule = "seeded"' fenced --seed 1; }

# `make check-ncs-two-node` repeats these two, and lets the nodes take turns.
holder=${QUORATE_HOLDER:-2}
standby=$((3 - holder))

case_splits_fail_over_on_real_daemons() {
    sed -i "s/node1:20s;node2:3s/node$standby:20s;node$holder:3s/" cib.xml
    PACEMAKER=1 run "$holder" "$split $(state $standby holds)" --real
}

case_power_cuts_fail_over_on_real_daemons() {
    sed -i 's/node1:20s;node2:3s/1s/' cib.xml
    PACEMAKER=1 run "$holder" "{ power_off = $holder }, $(state $standby holds)" --real
}

case_holder_that_wins_keeps_its_lock() {
    PACEMAKER=1 run 1 "$split $(check 1 'quorate status --locks | grep "epoch.*master node 1"')"
    lacks 'holder: evicted'
}

break_fencing() { sed -i '/<primitive/,/<\/primitive>/d' cib.xml; }
undecided() { check "$1" 'quorate status --locks | grep "stonith_admin --confirm"'; }

case_failed_fencing_keeps_the_holder_until_the_split_heals() {
    break_fencing
    PACEMAKER=1 run 2 "$split $(undecided 1) $(undecided 2)
        { after = '5s', heal = true }, $(check 2 'quorate status --locks | grep "holder: node 2"')"
    lacks 'node 2     holder: evicted'
}

# Each node then gets only its own request, when the ring breaks.
case_free_lock_in_the_last_messages_has_one_holder() {
    break_fencing
    echo 'table inet t { chain c { type filter hook input priority 0; iifname != lo meta length > 200 drop; }; }' > rules
    START="$(check 1 "cd \$QUORATE_SHARED_DIR; touch not_yet") $(go 1 waits) $(go 2 waits)"
    WRAPPER='env LIMIT_MS=60000' PACEMAKER=1 run 1 "
        { node = 1, check = 'nft -f rules' }, { after = '0s', node = 2, check = 'nft -f rules && rm \$QUORATE_SHARED_DIR/not_yet' },
        { after = '400ms', partition = [[1], [2]] }, $(undecided 1) $(undecided 2) { after = '2s', power_off = [1, 2] }" --real
}

case_confirmation_ends_the_wait() {
    break_fencing
    PACEMAKER=1 run 2 "{ power_off = 2 }, $(undecided 1) $(state 1 waits)
        $(check 1 'stonith_admin --confirm node2') $(state 1 holds)"
}

case_clean_stop_of_the_standby_keeps_the_holder() {
    PACEMAKER=1 run 1 "{ signal = { node = 2, signal = 'TERM', program = 'pacemaker' } },
        $(check 2 '! pgrep pacemakerd') { leave = 2 },
        $(check 1 'quorate status --locks | grep "epoch.*master node 1"')"
    lacks 'node 1     holder: evicted'
}

stop_pacemaker() {
    echo "{ signal = { node = $1, signal = 'TERM', program = 'pacemaker' } }, $(check "$1" '! pgrep pacemakerd')"
}
records_as_down() { check "$1" "cibadmin -Q --xpath \"//node_state[@id='$2' and @expected='down']\""; }

# The new Pacemaker records node 1 as down, which has gone on because of the clean stop.
case_pacemaker_that_starts_behind_a_split_confirms_nobody() {
    break_fencing
    PACEMAKER=1 run 1 "$(stop_pacemaker 2) { start_program = { node = 2, program = 'pacemaker' } },
        { after = '1s', partition = [[1], [2]] }, $(records_as_down 2 1)
        { after = '5s', node = 2, check = '! grep holds \$QUORATE_SHARED_DIR/state2' }, { power_off = [1, 2] }"
}

crash() { echo "{ after = '${2:-0s}', node = 1, check = 'pkill -KILL $1' },"; }
run_alert() { check 1 "CRM_alert_kind=${1:-node} CRM_alert_desc=lost timeout 3 $SOURCE/examples/ncs-alert.sh; true"; }
overridden() { check 1 "corosync-cmapctl | grep 'ev_barrier.*= 1'"; }

# crash_in_split CRASHES LATER: the new controller records node 2 as down, and keeps its resource history.
crash_in_split() {
    sed -i 's/node1:20s;node2:3s/90s/' cib.xml
    PACEMAKER=1 run 2 "{ after = '10s', partition = [[1], [2]] }, $1
        $(check 1 "cibadmin -Q --xpath \"//node_state[@id='2' and @expected='down']/lrm\"")
        $(check 1 "cibadmin -Q --xpath \"//node_state[@id='1']//lrm_rsc_op\"")
        $2 $(undecided 1) $(state 1 waits) { power_off = [1, 2] }"
}

case_controller_that_crashes_in_a_split_confirms_nobody() {
    crash_in_split "$(crash pacemaker-contr)" "$(run_alert)"
}

# The second pacemakerd does not mark the controller that it starts, and leaves it as an orphan.
case_controller_of_another_pacemakerd_confirms_nobody() {
    PACEMAKERD='pacemakerd; pacemakerd; exec pacemakerd' \
        crash_in_split "$(crash '"pacemakerd|pacemaker-contr"')" "$(run_alert) $(crash pacemakerd 1s) $(run_alert)"
}

# A new process on node 1 gets the lock.
registers_anew() {
    echo "{ after = '$1', signal = { node = 1, signal = 'KILL', program = 'holder' } },
        $(check 1 "rm \$QUORATE_SHARED_DIR/state1") { start_program = { node = 1, program = 'holder' } }, $(state 1 holds)"
}
add_slow_resource() {
    agent='<primitive id="stops" class="ocf" provider="slow" type="agent"/>'
    sed -i "s|</resources>|<clone id='slow'>$agent</clone>&|" cib.xml
}

case_clean_stop_counts_long_after_a_crash_of_the_controller() {
    add_slow_resource
    PACEMAKER=1 run 1 "$(crash pacemaker-contr) { after = '20s', check = 'true' }, $(stop_pacemaker 2) { leave = 2 },
        $(registers_anew 1s) $(run_alert fencing) $(check 1 "corosync-cmapctl | grep 'ev_barrier.*= 2'")
        $(run_alert) $(overridden) { power_off = 1 }"
}

case_clean_stop_counts_without_resources() {
    break_fencing
    PACEMAKER=1 run 1 "$(stop_pacemaker 2) { leave = 2 }, $(registers_anew 1s) $(run_alert) $(overridden)"
}

case_process_that_starts_long_after_the_fencing_gets_the_lock() {
    PACEMAKER=1 run 2 "$split $(state 1 holds) $(registers_anew 20s)"
}

# Each Pacemaker then records the other node as down, although neither has stopped.
case_split_while_both_pacemakers_stop_confirms_nobody() {
    add_slow_resource
    sed -i 's/node1:20s;node2:3s/40s/' cib.xml
    PACEMAKER=1 run 1 "{ signal = { node = 1, signal = 'TERM', program = 'pacemaker' } },
        { after = '0s', signal = { node = 2, signal = 'TERM', program = 'pacemaker' } },
        { after = '1s', partition = [[1], [2]] },
        { after = '15s', check = '! grep -v refused \$QUORATE_SHARED_DIR/state?' }, { power_off = [1, 2] }"
}

# A program that finds no cibadmin is in the same position as one without root.
with_alert() {
    sed -i "s|</configuration>|<alerts><alert id='ncssdk' path='$SOURCE/examples/ncs-alert.sh'/></alerts>&|" cib.xml
    WRAPPER="unshare --mount sh -c 'mount -t tmpfs none /usr/sbin; exec \$0'" PACEMAKER=1 run 2 "$1" --real
}

case_alert_lets_a_program_without_root_fail_over() {
    with_alert "$split $(state 1 holds)"
    has 'node 1     holder: evicted'
}

# Before corosync 3.0.2, the tool exits with 1 on a quorate node.
case_alert_works_with_an_older_quorumtool() {
    mkdir older
    printf '%s\n' '#!/bin/sh' "$(command -v corosync-quorumtool) \"\$@\"" 'exit 1' > older/corosync-quorumtool
    chmod +x older/corosync-quorumtool
    alert="CRM_alert_kind=fencing CRM_alert_timestamp_epoch=\$(cat lost) PATH=older:\$PATH $SOURCE/examples/ncs-alert.sh"
    PACEMAKER=1 run 2 "$(check 1 'date +%s > lost') $split $(state 1 holds)
        $(check 1 "$alert; corosync-cmapctl | grep 'ev_barrier.*= 1'")"
}

case_alert_ignores_failed_fencing() {
    sed -i 's|type="fence_quorate"|type="fence_missing"|; s|name="pcmk_delay_base" value="[^"]*"|name="pcmk_host_list" value="node1 node2"|' cib.xml
    with_alert "$split $(check 1 'stonith_admin --history node2 --verbose | grep -i fail') $(check 1 'pgrep -f ncs-aler[t]')
        { after = '5s', node = 1, check = 'corosync-quorumtool -s | grep \"Expected votes: *2\"' }, $(state 1 refused)
        { power_off = [1, 2] }"
}
