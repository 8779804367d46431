#!/bin/sh
# An alert agent for Pacemaker. It tells libncssdk that the other of two nodes is down, for programs
# that cannot ask Pacemaker themselves because they run without root:
#
#     pcs alert create id=ncssdk path=/usr/share/ncssdk/ncs-alert.sh
#
# Failed fencing raises an alert too, so the kind of the alert proves nothing. Only Pacemaker's
# record counts, which can follow the alert by some seconds.
case ${CRM_alert_kind:-} in node | fencing) ;; *) exit 0 ;; esac
PATH=$PATH:/usr/sbin:/usr/local/sbin

for _ in $(seq 40); do
    quorum=$(corosync-quorumtool -s) || exit 0
    for line in 'Nodes: *1' 'Expected votes: *2' 'Flags:.* 2Node .*'; do
        echo "$quorum" | grep -qx "$line" || exit 0
    done
    own=$(echo "$quorum" | sed -n 's/^Node ID: *//p')
    other=$(corosync-cmapctl nodelist.node. | sed -n 's/.*\.nodeid (u32) = //p' | grep -vx "$own")
    # If both Pacemakers are stopping, each records the other node as down.
    runs="node_state[@id='$own' and @expected='member' and not(.//nvpair[@name='shutdown' and @value!='0'])]"
    if cibadmin --query --xpath "/cib/status[$runs]/node_state[@id='$other' and @expected='down']" > /dev/null 2>&1; then
        exec corosync-quorumtool -e 1
    fi
    sleep 0.5
done
