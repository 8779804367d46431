#!/bin/bash
# Part of check.sh, which runs it in the chroot and in new network, mount and PID namespaces: starts corosync and
# Pacemaker on one node, and prints 1 once Pacemaker has quorum. The daemons end with the namespaces.
set -eu
[ $$ = 1 ] || { echo "$0: requires its own PID namespace" >&2; exit 1; }

ip link set lo up
for directory in /dev/shm /run /var/lib/corosync; do
    mount -t tmpfs tmpfs "$directory"
done
cat > /run/corosync.conf << END
totem {
    version: 2
    cluster_name: packages
    transport: udpu
}
nodelist {
    node {
        nodeid: 1
        name: node1
        ring0_addr: 127.0.0.1
    }
}
quorum {
    provider: corosync_votequorum
}
system {
    sched_rr: no
    move_to_root_cgroup: no
}
END

wait_for() {
    for _ in {1..600}; do
        ! "$@" > /dev/null 2>&1 || return 0
        sleep 0.2
    done
    echo "timed out waiting for: $*" >&2
    cat /run/daemons.log >&2
    exit 1
}

corosync -f -c /run/corosync.conf >> /run/daemons.log 2>&1 &
wait_for corosync-quorumtool -s
pacemakerd >> /run/daemons.log 2>&1 &
wait_for sh -c 'crm_node --quorum | grep -qx 1'
crm_node --quorum
