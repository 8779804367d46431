#!/bin/sh
# Checks virtual time on Linux 5.10 of Debian 11, as an unprivileged user and with Yama's ptrace_scope 0, 1 and 2.
# The virtual machine has no network and reads the files of this one. Its kernel, busybox and qemu are kept in
# build/old-kernel. usage: tests/simulator/old_kernel.sh QUORATE; requires x86-64, a C compiler, root and debootstrap.
# MIRROR names the archive to install from, and RUN_SECONDS limits the real time of each run.
set -eu
quorate=$(realpath -e "${1:?usage: $0 QUORATE}")
seconds=${RUN_SECONDS:-60}
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM

root=$PWD/build/old-kernel
if [ ! -e "$root/complete" ]; then
    rm -rf "$root"
    mkdir -p "$root"
    mirror=${MIRROR:-$(apt-get indextargets --format "\$(REPO_URI)" 'Label: Debian' | head -n 1)}
    debootstrap --download-only --variant=minbase --include=busybox-static,linux-image-amd64,qemu-system-x86 \
        bullseye "$root" ${mirror:+"$mirror"} > /dev/null
    for package in "$root"/var/cache/apt/archives/*.deb; do
        dpkg -x "$package" "$root"
        rm "$package"
    done
    touch "$root/complete"
fi

# The initramfs. Its directory checks becomes /tmp.
mkdir -p "$work/image/host" "$work/image/checks/bin" "$work/image/checks/lib/quorate"
cd "$work/image"
cp "$root/bin/busybox" .
modules='virtio virtio_ring virtio_pci fscache 9pnet 9pnet_virtio 9p'
for module in $modules; do
    find "$root/lib/modules" -name "$module.ko" -exec cp {} . \;
done
cat > init <<END
#!/busybox sh
for module in $modules; do /busybox insmod /\$module.ko; done
/busybox mount -t 9p -o ro,trans=virtio,version=9p2000.L,cache=loose,msize=512000 host /host &&
    /busybox mount -t proc proc /host/proc &&
    /busybox mount -t sysfs sysfs /host/sys &&
    /busybox mount -t devtmpfs dev /host/dev &&
    /busybox mkdir /host/dev/shm &&
    /busybox mount -t tmpfs shm /host/dev/shm &&
    /busybox mount -t tmpfs run /host/run &&
    /busybox mount -t tmpfs tmp /host/tmp &&
    /busybox cp -r /checks/* /host/tmp &&
    exec /busybox switch_root /host /bin/sh /tmp/all $seconds
END

cd checks
cp "$quorate" bin/quorate
preload=${quorate%/*}/libquorate_preload.so
[ -e "$preload" ] || preload=${quorate%/*}/../lib/quorate/libquorate_preload.so
cp "$preload" lib/quorate
printf '%s\n' '#include <unistd.h>' 'int main(void) { return sleep(1); }' | "${CC:-cc}" -static -x c - -o bin/static-sleep
printf '%s\n' '[cluster]' 'nodes = 3' '[expect]' 'allow = ["no-connection"]' > cluster.toml
printf '%s\n' '[[step]]' 'after = "600s"' 'kill = 3' | cat cluster.toml - > late.toml
echo 'schedule = "seeded"' | cat - cluster.toml > seeded.toml

# Process 1. The results go to the second serial port, apart from the messages of the kernel.
cat > all <<'END'
export PATH=/tmp/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/tmp
cd /tmp
exec 3> /dev/ttyS1
for scope in 0 1 2; do
    echo $scope > /proc/sys/kernel/yama/ptrace_scope || exit
    for check in sleep_is_skipped static_sleep_is_short order_repeats; do
        setpriv --reuid=65534 --regid=65534 --clear-groups sh -e one $check "$1" < /dev/null > output 2>&1 3>&- &&
            result=ok || result=FAILED
        echo "$result: $(uname -r), ptrace_scope $scope, $check: $(paste -s -d ' ' output)" >&3
    done
done
# Closing the port waits until it has sent everything.
exec 3>&-
echo o > /proc/sysrq-trigger
sleep 10
END
cat > one <<'END'
seconds=$2
run() {
    timeout -k 5 $((seconds + 10)) quorate run -q --timeout "$seconds" "$@"
}
sleep_is_skipped() {
    run --pace idle -- sleep 100
    echo '100 s have passed'
}
static_sleep_is_short() {
    took=$(run --scenario late.toml -- sh -ec 'start=$(date +%s); static-sleep; echo $(($(date +%s) - start))')
    echo "1 s took $took s"
    [ "$took" -lt 10 ]
}
# Six processes print their names when they start, and again when their equally long sleeps end.
order() {
    run --scenario seeded.toml --seed 1 -- sh -c \
        'for name in a b c d e f; do sh -c "printf $name; sleep 1; printf $name" & done; wait' | awk '{ print $NF }'
}
order_repeats() {
    first=$(order); second=$(order); third=$(order)
    echo "$first $second $third"
    [ ${#first} = 12 ] && [ "$first" = "$second" ] && [ "$first" = "$third" ]
}
"$1"
END
cd ..
chmod -R 755 .
find . | ./busybox cpio -o -H newc > ../initramfs
cd ..

# A KVM without support by the processor, such as PVM, does not boot this kernel.
accelerators=tcg
! grep -qwE 'vmx|svm' /proc/cpuinfo || accelerators=kvm:tcg
# qemu runs with its own C library.
libraries=$root/lib/x86_64-linux-gnu
timeout --foreground $((15 * (seconds + 15) + 120)) "$libraries/ld-linux-x86-64.so.2" \
    --library-path "$libraries:$root/usr/lib/x86_64-linux-gnu" "$root/usr/bin/qemu-system-x86_64" \
    -L "$root/usr/share/seabios" -L "$root/usr/share/qemu" -machine accel=$accelerators -smp 2 -m 1G \
    -nodefaults -no-user-config -nic none -display none -no-reboot -serial file:console -serial stdio \
    -virtfs local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap \
    -kernel "$root"/boot/vmlinuz-* -initrd initramfs -append 'console=ttyS0 quiet panic=-1' \
    < /dev/null 2> errors | tee results
if [ "$(grep -c -e '^ok:' -e '^FAILED:' results)" != 9 ]; then
    echo "the virtual machine has not reported all checks" >&2
    cat errors console >&2
    exit 1
fi
! grep -q '^FAILED:' results
