#!/bin/bash
# Functions for scripts that run in a machine of guest.sh. Never use them elsewhere: they start a watchdog and format disks.
[ -x /usr/local/sbin/job-runner ] || exit 2
failures=0
daemons='pacemakerd|pacemaker-(based|fence|attrd|contr).*|dlm_controld|sbd|corosync-notify|corosync-qdevic'

# check DESCRIPTION COMMAND...
check() {
    if "${@:2}" > /run/check.$$ 2>&1; then
        echo "ok: $HOSTNAME: $1"
    else
        echo "FAILED: $HOSTNAME: $1"
        tail -n 20 /run/check.$$
        failures=$((failures + 1))
    fi
}

soon() {
    local end=$((SECONDS + 300))
    until "$@"; do
        [ $SECONDS -lt $end ] || return 1
        sleep 5
    done
}

configure() {
    cat > /etc/corosync/corosync.conf <<END
totem {
    version: 2
    cluster_name: booted
    token: 30000
    join: 1000
}
system {
    sched_rr: no
}
logging {
    to_syslog: yes
}
quorum {
    provider: corosync_votequorum
    two_node: 1
    wait_for_all: 0
}
uidgid {
    gid: ncs
}
nodelist {
$(for n in 1 2; do printf '    node {\n        name: n%s\n        nodeid: %s\n        ring0_addr: 192.0.2.%s\n    }\n' $n $n $n; done)
}
END
    groupadd -f -r ncs
    mkdir -p /etc/dlm
    printf '%s\n' enable_startup_fencing=0 'fence_all /bin/true' > /etc/dlm/dlm.conf
    printf '%s\n' SBD_DEVICE=/dev/vdc SBD_PACEMAKER=yes SBD_STARTMODE=always SBD_WATCHDOG_DEV=/dev/watchdog \
        SBD_WATCHDOG_TIMEOUT=120 SBD_SYNC_RESOURCE_STARTUP=yes 'SBD_OPTS="-I 60"' > /etc/default/sbd
    echo 'OPTIONS="-l"' > /etc/default/corosync-notifyd
    echo softdog > /etc/modules-load.d/softdog.conf
    modprobe softdog
    sbd -d /dev/vdc -1 120 -3 5 -4 240 create
    mkfs.gfs2 -O -K -p lock_dlm -t booted:data -j 2 -J 8 /dev/vdb
    cp /share/files/ncs-server.service /etc/systemd/system
    # Written as links, because `systemctl enable` reloads several times for each service that has an init script.
    mkdir -p /etc/systemd/system/{corosync,pacemaker,dlm}.service.requires
    for unit in corosync pacemaker dlm; do ln -sf /lib/systemd/system/sbd.service "/etc/systemd/system/$unit.service.requires"; done
    ln -sf /lib/systemd/system/{corosync,pacemaker,dlm,corosync-notifyd}.service /etc/systemd/system/multi-user.target.wants
    systemctl daemon-reload
}

start() { systemctl start corosync pacemaker dlm corosync-notifyd; }
# The second node never boots, and libncssdk grants no lock until it is known to be down.
declare_other_node_down() { corosync-quorumtool -e 1; }

add_resource() {
    cibadmin --replace --scope configuration --xml-text '<configuration><crm_config><cluster_property_set id="options">
        <nvpair id="fencing" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
        <nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
        <resources><primitive id="dummy" class="ocf" provider="pacemaker" type="Dummy"/></resources><constraints/>
        <op_defaults><meta_attributes id="slow"><nvpair id="limit" name="timeout" value="300s"/></meta_attributes></op_defaults>
        </configuration>'
}
resource_runs_here() { [ -e /run/Dummy-dummy.state ]; }

lockspace() { dlm_tool join trial && dlm_tool ls | grep trial && dlm_tool leave trial; }
gfs2() { mount -t gfs2 /dev/vdb /mnt && grep lock_dlm /sys/fs/gfs2/*/lock_module/proto_name && echo "$HOSTNAME" >> /mnt/visits; }

# One line for each daemon: how many client libraries of each set it has mapped, its memory in KiB, and its scheduling policy.
memory() {
    for pid in $(pgrep -x "$daemons|ncs_server|corosync"); do
        awk 'FILENAME ~ /maps/ && $2 ~ /x/ && $6 ~ /lib(votequorum|quorum|cmap|cfg|cpg)\.so/ { n[$6 ~ /quorate/]++ }
            FILENAME ~ /status/ { s[$1] = $2 } FILENAME ~ /stat$/ { policy = $41; ticks = $14 + $15 }
            END { printf "%-16s debian=%d quorate=%d locked=%d resident=%d anon=%d shm=%d threads=%d policy=%d ticks=%d\n", s["Name:"],
                n[0], n[1], s["VmLck:"], s["VmRSS:"], s["RssAnon:"], s["RssShmem:"], s["Threads:"], policy, ticks }' "/proc/$pid"/{maps,status,stat}
    done
    df --output=used,target /dev/shm | tail -n 1
}
# uses debian|quorate: all daemons have that set only.
uses() {
    local other=debian
    [ "$1" = quorate ] || other=quorate
    memory > /run/memory
    [ "$(grep -c "$1=[1-9]" /run/memory)" -ge 8 ] && ! grep "$other=[1-9]" /run/memory
}

server_has_lock() { [ "$(pgrep -c -x ncs_server)" = 3 ]; }

# What a program would change by connecting to the running corosync, or by disturbing it.
fingerprint() {
    corosync-cmapctl -m stats -g stats.srp.operational_entered stats.ipcs.global.active
    pgrep -x "$daemons|corosync"
}
# README's test with LD_PRELOAD, as an ordinary user whom the running corosync would admit.
preload_test() {
    local before since=@$EPOCHSECONDS
    install -D -t /home/tester /share/files/{watch,failover.toml}
    chown 1000 /home/tester
    before=$(fingerprint)
    # shellcheck disable=SC2016 # the inner shell expands this
    env -C /home/tester HOME=/home/tester setpriv --reuid=1000 --regid=ncs --clear-groups sh -c \
        'LD_PRELOAD=$(pkg-config --variable=preload quorate) QUORATE_SCENARIO=failover.toml QUORATE_OPTIONS=--stop-at-end ./watch' &&
        diff <(echo "$before") <(fingerprint) && ! journalctl -u corosync-notifyd --since "$since" | grep -E '\.(watch|quorate) '
}

# stack debian|quorate: restarts all services, and expects them to work on that set of libraries.
stack() {
    ! mountpoint -q /mnt || umount /mnt
    check "$1: corosync restarts" systemctl restart corosync
    check "$1: all services start" start
    check "$1: the other node is declared down" declare_other_node_down
    [ -e /var/lib/resource-added ] || { soon add_resource 2> /dev/null && touch /var/lib/resource-added; }
    check "$1: a lockspace of the kernel is joined and left" lockspace
    check "$1: GFS2 mounts with lock_dlm" gfs2
    check "$1: POSIX locks work on GFS2" /share/files/count /mnt/count 100
    check "$1: Pacemaker starts a resource" soon resource_runs_here
    check "$1: all daemons have these libraries" uses "$1"
    cat /run/memory
}
