#!/bin/sh
# An alert agent for Pacemaker. It tells libncssdk that the other of two nodes is down, for programs
# that cannot ask Pacemaker themselves because they run without root:
#
#     pcs alert create id=ncssdk path=/usr/share/ncssdk/ncs-alert.sh
#
# Failed fencing raises an alert too, so the kind of the alert proves nothing. Pacemaker must record
# the other node as down, which can follow the alert by some seconds. It also does so for a node that
# it has never known, so the record counts only after a clean stop or a new fencing.
case ${CRM_alert_kind:-} in node | fencing) ;; *) exit 0 ;; esac
PATH=$PATH:/usr/sbin:/usr/local/sbin
alerted=${CRM_alert_timestamp_epoch:-$(date +%s)}

field() { echo "$quorum" | sed -n "s/^$1: *//p"; }

is_alone_with_two_node() {
    # Before corosync 3.0.2 the tool exits with 1 on a quorate node, so only its output counts.
    quorum=$(corosync-quorumtool -s)
    [ "$(field Nodes)" = 1 ] && field Flags | grep -qw 2Node
}

# Tests the other node's record. If both Pacemakers are stopping, each records the other as down.
records() {
    runs="node_state[@id='$own' and @expected='member' and not(.//nvpair[@name='shutdown' and @value!='0'])]"
    cibadmin --query --xpath "/cib/status[$runs]/node_state[@id='$other' and $1]" > /dev/null 2>&1
}

milliseconds() { corosync-cmapctl -g "runtime.config.totem.$1" | sed -n "s/.*\.$1 (u32) = //p"; }

# Pacemaker marks a controller that it starts again, unless pacemakerd itself is new.
is_first_controller() {
    controller=$(cat /proc/[0-9]*/stat 2> /dev/null | awk '
        { name[$1] = $2 }
        $2 == "(pacemaker-based)" { parent_of_cib = $4 }
        $2 == "(pacemaker-contr)" { pid = $1; parent = $4; count++ }
        END { if (count == 1 && parent == parent_of_cib && name[parent] == "(pacemakerd)") print pid }')
    grep -qs . "/proc/${controller:-none}/environ" && ! grep -qsxz PCMK_respawned=true "/proc/$controller/environ"
}

# Only a member gets a history of resources, and fencing erases it. A later controller may never have known that
# member, unless its own history has begun in time. Only the alert of the loss tells that time.
has_stopped_cleanly() {
    records "@expected='down' and lrm" && is_first_controller && return
    times=lrm//@last-rc-change
    [ "$CRM_alert_kind ${CRM_alert_desc:-}" = 'node lost' ] &&
        records "@expected='down' and $times >= ../node_state[@id='$own']/${times}[. < $lost]"
}

is_newly_fenced() {
    date=$(TZ=UTC0 stonith_admin --last "$other" --as-node-id | sed -n 's/.*last fenced at: //p')
    [ -n "$date" ] && fenced=$(date --utc --date="$date" +%s) &&
        [ "$fenced" -ge "$lost" ] && [ "$fenced" -le "$(($(date +%s) + 1))" ]
}

# Corosync has noticed the loss of the other node only after these two timeouts.
token=$(milliseconds token) consensus=$(milliseconds consensus)
lost=$((alerted - (${token:-0} + ${consensus:-0} + 999) / 1000))

for _ in $(seq 40); do
    is_alone_with_two_node || exit 0
    own=$(field 'Node ID')
    other=$(corosync-cmapctl nodelist.node. | sed -n 's/.*\.nodeid (u32) = //p' | grep -vx "$own")
    # Beside further nodes, the loss of one does not make this node a majority.
    [ "$(echo "$other" | wc -w)" = 1 ] || exit 0
    if records "@expected='down'" && { has_stopped_cleanly || is_newly_fenced; }; then
        votes=$(field 'Total votes')
        exec corosync-quorumtool -e "${votes:-1}"
    fi
    sleep 0.5
done
