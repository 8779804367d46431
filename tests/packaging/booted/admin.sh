#!/bin/bash
# On a booted node, an administrator can install Quorate's packages while the cluster runs, restart, reboot and purge.
# Pacemaker, sbd, the kernel's DLM with GFS2, and a hardened service on libncssdk work at each stage.
# The first and the last stage run on Debian's libraries, for comparison.
# usage: admin.sh SOURCE DIR, after `make deb` in SOURCE. DIR keeps the image of guest.sh. Needs a free processor for some minutes.
# The exit status is 1 if a check has failed, and 2 if the checks could not run.
set -u
here=$(dirname "$(realpath "$0")") source=${1:?usage: $0 SOURCE DIR} dir=${2:?usage: $0 SOURCE DIR}
files=$dir/share/files
guest() { "$here/guest.sh" "$dir" "$@"; }
inside() { { echo '. /share/files/inside.sh'; cat; echo "exit \$((failures > 0))"; } | guest run 1200; }
stage() { inside || case $? in 1) status=1 ;; *) exit 2 ;; esac; }

if [ -e "$dir/image" ]; then guest reset; else guest build; fi || exit 2
rm -rf "$files"
install -D -t "$files" "$here/inside.sh" "$source/examples"/{failover.toml,ncs-server.service} "$source"/build/deb/*.deb || exit 2
awk '/^```c$/ { on = 1; next } on && /^```/ { exit } on' "$source/README.md" > "$files/watch.c"
cc "$here/count.c" -o "$files/count" || exit 2
for program in "$files/watch.c" "$source/examples/ncs_server.c"; do
    cc "$program" -I"$source/include" -L"$source/build/lib" -lncssdk -lvotequorum -o "$files/$(basename "$program" .c)" || exit 2
done

"$here/guest.sh" "$dir" boot &
qemu=$!
trap 'kill $qemu' EXIT
trap 'exit 2' HUP INT TERM
status=0

inside <<< 'configure > /dev/null 2>&1; stack debian' || exit 2
stage <<'END'
check 'the packages install' apt install -y /share/files/*.deb
check 'the running daemons are undisturbed' uses debian
cp /share/files/ncs_server /usr/local/bin
systemctl -q enable --now ncs-server
check 'the hardened service gets its lock' soon server_has_lock
server=$(pgrep -o -x ncs_server)
stack quorate
check 'the service has ended with corosync' test ! -e "/proc/$server"
check 'the service has its lock again' soon server_has_lock
check 'the test with LD_PRELOAD passes, and leaves the cluster alone' preload_test
check 'quorate status' quorate status
END
guest run 20 <<< 'umount /mnt; touch /run/old-boot; systemctl reboot'
deadline=$((SECONDS + 900))
until guest run 20 <<< 'test ! -e /run/old-boot'; do
    [ $SECONDS -lt $deadline ] || exit 2
    sleep 10
done
stage <<'END'
check 'after a reboot, the other node is declared down' soon declare_other_node_down
check 'after a reboot, the service has its lock' soon server_has_lock
check 'after a reboot, the resource runs' soon resource_runs_here
check 'after a reboot, all daemons have our libraries' uses quorate
check 'the packages are purged' apt purge -y 'libquorate-*'
check 'the running daemons are undisturbed' lockspace
stack debian
END
exit $status
