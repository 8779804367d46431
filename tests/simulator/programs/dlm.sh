#!/bin/sh
# Runs dlm_controld on one node until it is killed, without the kernel's DLM. usage: tests/simulator/programs/dlm.sh NODE DIRECTORY
#
# Requires its own mount and process namespaces, in which it is root.
set -eu
node=$1
directory=$2

# The devices are pseudoterminals: they accept what dlm_controld writes, and nothing comes from them.
dev=$directory/dev.$node
mkdir "$dev"
mount -t tmpfs tmpfs "$dev"
mkdir "$dev/misc" "$dev/pts" "$dev/shm"
mount --bind /dev/shm "$dev/shm"
mount -t devpts -o newinstance,ptmxmode=0666 devpts "$dev/pts"
for name in dlm_plock dlm-monitor dlm-control; do
    touch "$dev/misc/$name"
    mount --bind "$dev/pts/ptmx" "$dev/misc/$name"
    echo "2 $name" >> "$directory/misc.$node"
done
for name in null urandom; do
    touch "$dev/$name"
    mount --bind "/dev/$name" "$dev/$name"
done
mount --rbind "$dev" /dev
mount --bind "$directory/misc.$node" /proc/misc

mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /var/log
mount -t tmpfs tmpfs /sys/kernel
mkdir -p /sys/kernel/dlm /sys/kernel/config/dlm/cluster/comms /sys/kernel/config/dlm/cluster/spaces
cd /sys/kernel/config/dlm/cluster
touch cluster_name protocol tcp_port buffer_size rsbtbl_size recover_timer toss_secs scan_secs log_debug log_info mark \
    new_rsb_count recover_callbacks
exec dlm_controld -D -q 0 -f 0 --enable_startup_fencing 0
