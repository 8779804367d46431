#!/bin/sh
# Runs the tests of corosync's client libraries on the daemons of other Debian releases, because client and daemon are
# upgraded separately. usage: tests/dropin/other_releases.sh RELEASE...; requires root and debootstrap
set -eu
cd "$(dirname "$0")/../.."
root=
trap 'rm -rf "$root"' EXIT

for release; do
    rm -rf "$root"
    root=$(mktemp -d)
    debootstrap --foreign --variant=minbase --include=corosync "$release" "$root" ${MIRROR:+"$MIRROR"} > /dev/null
    for package in "$root"/var/cache/apt/archives/*.deb; do
        dpkg -x "$package" "$root"
    done
    # The daemon with its own C library, and the client libraries of this machine.
    libraries=$(dirname "$(find "$root/usr/lib" -name libqb.so.100)")
    mkdir -p "$root/prefix/sbin"
    cat > "$root/prefix/sbin/corosync" <<END
#!/bin/sh
exec "$libraries"/ld-linux*.so.* --library-path "$libraries" "$root/usr/sbin/corosync" "\$@"
END
    chmod +x "$root/prefix/sbin/corosync"
    ln -s "/usr/lib/${libraries##*/}" "$root/prefix/lib"
    "$root/prefix/sbin/corosync" -v | head -n 1
    export QUORATE_COROSYNC="$root/prefix"
    for library in quorum cmap cfg cpg; do
        cargo test --workspace --test dropin -- $library/ --skip votequorum/ --skip host_programs/
    done
    cargo test --workspace --test dropin -- votequorum/calls/
    cargo test --workspace --test sim -- programs/notifyd
done
