#!/bin/bash
# Installs the packages of build/deb in a fresh Debian, before and after the cluster software, uses them, removes
# them, and checks that the cluster software stays and loads the originals again.
# Requires root and debootstrap; MIRROR names the archive to install from.
# It also tries `make install`, for which PROFILE names the profile that the packages were built with.
# The chroot's shell and dpkg-query expand what is in single quotes.
# shellcheck disable=SC2016
set -eu
cd "$(dirname "$0")/../../.."
# The mounts below disappear with this mount namespace.
[ "${MOUNTS:-}" = own ] || MOUNTS=own exec unshare --mount "$0" "$@"

root=$(mktemp -d)
chmod 755 "$root"
trap 'umount -R "$root" 2> /dev/null || true; rm -rf --one-file-system "$root"' EXIT
passed=0

inside() { chroot "$root" env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin DEBIAN_FRONTEND=noninteractive "$@"; }

# The client libraries that corosync-quorumtool loads and that we replace, without /usr, in one line.
libraries() {
    inside ldd /usr/sbin/corosync-quorumtool |
        sed -n -E 's/.*lib(cfg|cmap|quorum|votequorum)\.so\.[0-9] => (\/usr)?([^ ]*) .*/\3/p' | sort | xargs
}

expect() {
    if [ "$2" != "$3" ]; then
        echo "$1: expected '$3', found '$2'" >&2
        echo "$passed passed, 1 failed, 0 skipped"
        exit 1
    fi
    echo "ok: $1"
    passed=$((passed + 1))
}

apt_install() { inside apt-get -qq install --no-install-recommends "$@" > /dev/null; }

# The installed packages that are not ours.
others() {
    inside dpkg-query -W -f '${db:Status-Status} ${Package}\n' | sed -n 's/^installed //p' | grep -v -E 'quorate|ncssdk'
}

cluster_has_quorum() {
    expect "$1" "$(inside unshare --net --ipc --mount --pid --fork --mount-proc --kill-child /deb_cluster.sh)" 1
}

# Purges ours, and whatever apt then considers unused.
switch_back() {
    local before
    before=$(others)
    inside apt-get -qq purge --autoremove 'libquorate-*' libncssdk1 libncssdk-dev ncssdk-tools quorate > /dev/null
    expect "no other package is removed" "$(comm -23 <(sort <<< "$before") <(others | sort) | xargs)" ""
    expect "all originals are back" "$(libraries)" "$original"
    expect "nothing is left" "$(find "$root/usr" "$root/etc" -name '*quorate*' ! -name 'quorum_getquorate.*' -o -name '*ncssdk*')" ""
    expect "no file is diverted" "$(inside dpkg-divert --list | grep -c quorate)" 0
    expect "the common development files are intact" "$(inside dpkg --verify libcorosync-common-dev)" ""
    cluster_has_quorum "the cluster works with the originals"
}

# Builds the package NAME-user of /NAME_program.c and LIBRARY, and prints its dependencies other than libc.
dependent_package() {
    local name=$1 library=$2 tree=/dependent/debian/$1-user depends
    mkdir -p "$root$tree/DEBIAN" "$root$tree/usr/bin"
    printf 'Source: dependent\n\nPackage: %s-user\nArchitecture: any\n' "$name" > "$root/dependent/debian/control"
    inside sh -c "gcc -o $tree/usr/bin/$name-user /${name}_program.c \$(pkg-config --cflags --libs $library)"
    depends=$(inside env -C /dependent dpkg-shlibdeps -O "$tree/usr/bin/$name-user")
    depends=${depends#shlibs:Depends=}
    printf '%s\n' "Package: $name-user" "Version: 1" "Architecture: $(inside dpkg --print-architecture)" \
        "Maintainer: test <test@example.org>" "Depends: $depends" "Description: test" > "$root$tree/DEBIAN/control"
    inside dpkg-deb --build "$tree" "/dependent/$name-user.deb" > /dev/null
    sed -E 's/libc6[^,]*, //' <<< "$depends"
}

# Installs corosync's packages again with a higher version: the archive has only one.
upgrade_corosync() {
    local version name
    version=$(inside dpkg-query -W -f '${Version}' corosync)
    mkdir "$root/upgrade"
    for name in $(inside dpkg-query -W -f '${db:Status-Status} ${source:Package} ${Package}\n' |
        sed -n 's/^installed corosync //p'); do
        inside env -C /upgrade apt-get -qq -o APT::Sandbox::User=root download "$name"
        inside sh -c "cd /upgrade && dpkg-deb --raw-extract ${name}_*.deb $name && rm ${name}_*.deb &&
            sed -i 's/$version/$version+1/g' $name/DEBIAN/control && dpkg-deb -Znone --build $name" > /dev/null
    done
    inside sh -c 'apt-get -qq install --no-install-recommends /upgrade/*.deb' > /dev/null
    expect "corosync is upgraded" "$(inside dpkg-query -W -f '${Version} ' corosync libcpg4)" "$version+1 $version+1 "
}

debootstrap --variant=minbase --include=ca-certificates bookworm "$root" ${MIRROR:+"$MIRROR"} > /dev/null
# Uses the package sources and certificates of this machine.
: > "$root/etc/apt/sources.list"
for file in /etc/apt/sources.list /etc/apt/sources.list.d /etc/apt/apt.conf.d /etc/resolv.conf \
    /etc/hosts /etc/ssl/certs /usr/local/share/ca-certificates; do
    if [ -e "$file" ]; then
        mkdir -p "$root${file%/*}"
        cp -r "$file" "$root${file%/*}/"
    fi
done
# Packages start no daemons.
printf '#!/bin/sh\nexit 101\n' > "$root/usr/sbin/policy-rc.d"
chmod +x "$root/usr/sbin/policy-rc.d"
cp tests/packaging/deb/cluster.sh "$root/deb_cluster.sh"
# unshare(1) requires the root directory to be a mount point.
mount --bind "$root" "$root"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
inside apt-get -qq update
apt_install dpkg-dev gcc iproute2 libc6-dev pkg-config

make -s install DESTDIR="$root" > /dev/null
inside ldconfig
for file in tests/packaging/programs/*.c; do cp "$file" "$root/$(basename "$file" .c)_program.c"; done
inside sh -c 'gcc -o /clients /clients_program.c \
    $(pkg-config --cflags --libs libcfg libcmap libcpg libquorum libvotequorum libcorosync_common)'
expect "no package of corosync is installed" "$(inside dpkg-query -W | grep -c -E 'corosync|libqb')" 0
expect "a program links and works without one" "$(inside /usr/local/bin/quorate run --quiet --nodes 3 -- /clients)" "1 node1 1 1 3"
make -s uninstall DESTDIR="$root" > /dev/null
inside ldconfig

lib=/lib/$(inside gcc -print-multiarch)
original="$lib/libcfg.so.7 $lib/libcmap.so.4 $lib/libquorum.so.5 $lib/libvotequorum.so.8"
ours="$lib/quorate/cfg/libcfg.so.7 $lib/quorate/cmap/libcmap.so.4 $lib/quorate/quorum/libquorum.so.5 $lib/quorate/votequorum/libvotequorum.so.8"
mkdir "$root/deb"
cp build/deb/*.deb "$root/deb"
rm -f "$root"/deb/*-dbgsym_*
packages=("$root"/deb/*.deb)
packages=("${packages[@]#"$root"}")

echo "Ours first, then the cluster software"
apt_install "${packages[@]}"
apt_install corosync pacemaker pacemaker-cli-utils sbd libsam-dev
expect "programs get ours" "$(libraries)" "$ours"
cluster_has_quorum "the cluster works with ours"
for dependency in "cfg7 (>= 3.1.1)" "cmap4 (>= 2.99.3)" "cpg4 (>= 2.3.5)" "quorum5 (>= 3.1.0)" "votequorum8 (>= 2.4.2)"; do
    name=${dependency%%[0-9]*}
    expect "a package built with our lib$name depends on the original" \
        "$(dependent_package "$name" "lib$name")" "lib$dependency"
done
apt_install /dependent/{cfg,cmap,cpg,quorum,votequorum}-user.deb
cat > "$root/model_program.c" << END
#include <corosync/votequorum.h>
int main(void) { return votequorum_model_initialize(0, 0); }
END
expect "a package that calls functions of libvotequorum 8.1.0 depends on ours as well" \
    "$(dependent_package model libvotequorum)" "libquorate-votequorum8 (>= 0.1.0), libvotequorum8 (>= 2.4.2)"
switch_back
expect "packages built with ours find every function in the originals" \
    "$(inside ldd -r /usr/bin/{cfg,cmap,cpg,quorum,votequorum}-user 2>&1 | grep -c -E 'quorate|undefined|not found')" 0
expect "such a package works with the original" "$(inside cmap-user | cut -d ' ' -f 2-4)" "9 9 9"

echo "The cluster software first, then ours"
apt_install pacemaker-dev
apt_install "${packages[@]}"
expect "programs get ours" "$(libraries)" "$ours"
apt_install --reinstall "${packages[@]}"
expect "the notices are installed" "$(cmp THIRD-PARTY-NOTICES "$root/usr/share/doc/quorate/THIRD-PARTY-NOTICES" 2>&1)" ""
expect "the headers are ours" "$(diff -r include/corosync "$root/usr/include/corosync" -x sam.h -x '*.distrib' 2>&1)" ""
expect "it answers in a simulated cluster" \
    "$(inside quorate run --nodes 3 -- corosync-quorumtool -s 2> /dev/null | grep -c '^Quorate: *Yes')" 1
for name in votequorum quorum cmap cfg cpg; do
    inside sh -c "gcc -o /$name /${name}_program.c \$(pkg-config --cflags --libs lib$name)"
done
expect "a program compiles with libvotequorum's development files" "$(inside /votequorum)" \
    "7 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9"
expect "a program compiles with libquorum's development files" "$(inside /quorum)" "7 9 9 9 9 9 9 9 9"
expect "a program compiles with libcmap's development files" "$(inside /cmap)" "7$(printf ' 9%.0s' {1..37})"
expect "a program compiles with libcfg's development files" "$(inside /cfg)" "7$(printf ' 9%.0s' {1..14})"
expect "a program compiles with libcpg's development files" "$(inside /cpg)" "7$(printf ' 9%.0s' {1..16}) 1 1"
inside sh -c 'gcc -o /ncs_program /ncs_program.c $(pkg-config --cflags --libs ncssdk)'
expect "the SDK as well" "$(inside /ncs_program)" "2 9 9 9 9 9 9 9 9 9"
cp --parents packaging/smoke-test.sh examples/{watcher.c,ncs_worker.c,partition.toml} "$root"
expect "programs on libvotequorum and libncssdk go through a partition" \
    "$(inside /packaging/smoke-test.sh quorate > /dev/null && echo passed)" passed

apt_install lib{cfg,cmap,cpg,quorum,votequorum}-dev
upgrade_corosync
expect "programs still get ours" "$(libraries)" "$ours"
expect "corosync.pc is still ours" "$(inside pkg-config --print-variables corosync | grep -c quorate_version)" 1
cluster_has_quorum "the cluster works after the upgrade"

inside apt-get -qq remove libquorate-quorum5 > /dev/null
expect "one original is back" "$(libraries)" \
    "$lib/libquorum.so.5 $lib/quorate/cfg/libcfg.so.7 $lib/quorate/cmap/libcmap.so.4 $lib/quorate/votequorum/libvotequorum.so.8"
inside apt-get -qq remove 'libquorate-*' > /dev/null
expect "removing without purging is enough" "$(libraries)" "$original"
switch_back
expect "the cluster software is still installed" "$(others | grep -c -x -E 'corosync|pacemaker|pacemaker-dev|sbd|libsam-dev')" 5
echo "$passed passed, 0 failed, 0 skipped"
