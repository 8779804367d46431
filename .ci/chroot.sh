# prepare_chroot RELEASE PACKAGE,...: installs Debian in $root, which is build/RELEASE, unless it is there. Copies the
# sources to /source and mounts cargo's registry on /registry. The caller must have its own mount namespace.
prepare_chroot() {
    root=$PWD/build/$1
    if [ ! -e "$root/complete" ]; then
        rm -rf --one-file-system "$root"
        mkdir -p "$root"
        debootstrap --variant=minbase --include="$2" "$1" "$root" ${MIRROR:+"$MIRROR"} >/dev/null
        rm -f "$root"/var/cache/apt/archives/*.deb
        touch "$root/complete"
    fi

    rm -rf "$root/source"
    mkdir -p "$root/source" "$root/registry"
    git ls-files -z | tar --create --null --files-from=- | tar --extract --directory "$root/source"
    cargo fetch --quiet --locked
    mount --bind "${CARGO_HOME:-$HOME/.cargo}/registry" "$root/registry"
}
