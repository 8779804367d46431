#!/bin/bash
# Boots this machine's release of Debian in qemu, with systemd, Debian's kernel and the cluster stack.
# The guest has a disk for GFS2, a disk for sbd, and DIR/share as /share. Its network leads nowhere.
# Requires root, x86-64, mmdebstrap, qemu-system-x86 and e2fsprogs. MIRROR names Debian's archive.
#
#   guest.sh DIR build        makes the image, once
#   guest.sh DIR reset        gives the guest fresh disks
#   guest.sh DIR boot         runs the guest until it powers off
#   guest.sh DIR run SECONDS  runs the bash script on standard input there, as root
set -eu
mkdir -p "${1:?usage: see the head of $0}"
cd "$1"
release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)

build() {
    local mirror=${MIRROR:-$(apt-get indextargets --format "\$(REPO_URI)" 'Label: Debian' | head -n 1)}
    local packages=systemd-sysv,udev,dbus,kmod,procps,iproute2,busybox-static,strace,pkgconf
    packages+=,corosync,corosync-qdevice,corosync-notifyd,pacemaker,pacemaker-cli-utils,dlm-controld,gfs2-utils,sbd
    packages+=,libcorosync-common-dev
    if [ ! -e root/complete ]; then
        rm -rf root
        # mmdebstrap installs with a policy-rc.d that starts nothing. The kernel is only unpacked, which saves its initramfs.
        mmdebstrap --variant=apt --include="$packages" --dpkgopt=force-unsafe-io \
            --dpkgopt='path-exclude=/usr/share/locale/*' "$release" root "deb $mirror $release main"
        apt-get download "$(apt-cache depends linux-image-amd64 | awk '/Depends:/ { print $2; exit }')"
        dpkg --fsys-tarfile linux-image-*.deb | tar -x -C root --keep-directory-symlink \
            --exclude=gpu --exclude=sound --exclude=media --exclude=wireless --exclude=ethernet --exclude=staging
        rm linux-image-*.deb
        chroot root depmod "$(ls root/lib/modules)"
        touch root/complete
    fi
    cp root/boot/vmlinuz-* kernel

    rm -rf early
    mkdir -p early/sysroot early/dev root/share
    cp root/bin/busybox early
    echo '#!/busybox sh' > early/init
    chroot root modprobe -S "$(ls root/lib/modules)" -a --show-depends virtio_pci virtio_blk crc32c_generic ext4 9pnet_virtio 9p |
        awk '$1 == "insmod" && !seen[$2]++ { print $2 }' | while read -r module; do
        cp "root$module" early
        echo "/busybox insmod /${module##*/}" >> early/init
    done
    cat >> early/init <<'END'
/busybox mount -t devtmpfs dev /dev
/busybox mount -t ext4 /dev/vda /sysroot
/busybox mount -t 9p -o trans=virtio,version=9p2000.L,msize=512000 share /sysroot/share
exec /busybox switch_root /sysroot /sbin/init
END
    chmod +x early/init
    (cd early && find . | ./busybox cpio -o -H newc) > initramfs

    # Runs the scripts that appear in /share/HOSTNAME.
    cat > root/usr/local/sbin/job-runner <<'END'
#!/bin/bash
modprobe virtio_net
ip address add "192.0.2.${HOSTNAME#n}/24" dev eth0
ip link set eth0 up
systemd-notify --ready
unset NOTIFY_SOCKET
shopt -s nullglob
exec 3<> <(:)
while read -rt 1 -u 3 || true; do
    for job in "/share/$HOSTNAME"/*.job; do
        mv "$job" "$job.sh"
        { bash "$job.sh" > "$job.out" 2>&1 < /dev/null 3>&-; echo $? > "$job.status"; } &
    done
done
END
    chmod +x root/usr/local/sbin/job-runner
    printf '%s\n' '[Unit]' 'Before=network.target corosync.service' '[Service]' 'Type=notify' 'NotifyAccess=all' \
        'Environment=HOME=/root' 'ExecStart=/usr/local/sbin/job-runner' '[Install]' 'WantedBy=multi-user.target' \
        > root/etc/systemd/system/job-runner.service
    mkdir -p root/etc/systemd/system.conf.d
    printf '%s\n' '[Manager]' 'DefaultTimeoutStartSec=600' 'DefaultDeviceTimeoutSec=600' > root/etc/systemd/system.conf.d/slow.conf
    printf '%s\n' '127.0.0.1 localhost' '192.0.2.1 n1' '192.0.2.2 n2' > root/etc/hosts
    rm -f root/etc/hostname root/etc/resolv.conf root/etc/apt/sources.list
    : > root/etc/machine-id
    chroot root systemctl -q --root=/ enable job-runner
    rm -f root/etc/systemd/system/*.{wants,requires}/{corosync*,pacemaker,dlm,sbd*,logd}.service root/etc/systemd/system/timers.target.wants/*
    chroot root systemctl -q --root=/ mask getty.target e2scrub_reap.service
    rm -f image
    mke2fs -q -t ext4 -d root image 2G
    reset
}

reset() {
    rm -rf gfs2.disk sbd.disk share/n1
    mkdir -p share/n1
    cp --sparse=always image root.disk
    truncate -s 256M gfs2.disk
    truncate -s 8M sbd.disk
}

boot() {
    local disks=() disk
    for disk in root gfs2 sbd; do
        disks+=(-drive "file=$disk.disk,format=raw,if=virtio,cache=unsafe")
    done
    exec qemu-system-x86_64 -accel tcg -m 1200M -nodefaults -no-user-config -display none \
        -serial file:console "${disks[@]}" -device virtio-rng-pci \
        -netdev hubport,id=cable,hubid=0 \
        -device "virtio-net-pci,netdev=cable,romfile=" \
        -virtfs local,path=share,mount_tag=share,security_model=none -kernel kernel -initrd initramfs \
        -append "console=ttyS0 quiet net.ifnames=0 mitigations=off nokaslr norandmaps no_timer_check nowatchdog cryptomgr.notests systemd.hostname=n1" \
        < /dev/null
}

run() {
    local job
    job=share/n1/$(date +%s%N).job
    cat > "$job.new"
    mv "$job.new" "$job"
    until [ -s "$job.status" ] || [ $SECONDS -ge "$1" ]; do sleep 1; done
    rm -f "$job"
    cat "$job.out" 2> /dev/null || true
    exit "$(cat "$job.status" 2> /dev/null || echo 124)"
}

case ${2:-} in
    build | reset | boot) "$2" ;;
    run) run "$3" ;;
    *) echo "usage: see the head of $0" >&2; exit 2 ;;
esac
