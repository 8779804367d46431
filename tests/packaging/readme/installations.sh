#!/bin/bash
# installations.sh WAY SCRIPT: installs Quorate in a way that the manual describes, and runs SCRIPT.
# Requires root. The system's directories are overlays, which end with this script.
# shellcheck disable=SC2317 # WAY names one of the functions
set -eu
[ "${OVERLAYS_OF:-}" = $$ ] || OVERLAYS_OF=$$ exec unshare --mount "$0" "$@"
source=$(realpath "$(dirname "$0")/../../..")
built=${CARGO_TARGET_DIR:-$source/target}/release
variables=(PATH=/usr/local/bin:/usr/bin:/bin)

mkdir layers
mount -t tmpfs none layers
for directory in /etc /usr /var/cache; do
    layer=$PWD/layers$directory
    mkdir -p "$layer"/{upper,work}
    mount -t overlay none -o "lowerdir=$directory,upperdir=$layer/upper,workdir=$layer/work" $directory
done

build() { MAKEFLAGS='' make -C "$source" OPTIMIZE=0 "$@" > /dev/null; }
use() { variables=("PATH=$1:/usr/bin:/bin" "PKG_CONFIG_PATH=$2"); }

export_with() {
    "$1" export sdk
    use "$PWD/sdk/bin" "$PWD/sdk/lib/pkgconfig"
}

# `cargo install` gives such a single file.
copied_command() {
    cp "$built/quorate" .
    export_with ./quorate
}

installed_command() {
    build install-command
    /sbin/ldconfig
    export_with /usr/local/bin/quorate
}

wheel() {
    "$source/build/venv/bin/python" "$source/tests/packaging/wheel.py" "$built/quorate" .
    "$source/build/venv/bin/pip" install --quiet --no-index --target python ./*.whl
    export_with python/bin/quorate
}

build_tree() {
    use "$built" "$source/build/pkgconfig"
}

archive() {
    build dist DIST="$PWD/dist"
    mkdir tools
    tar --extract --strip-components=1 --directory=tools --file dist/*.tar.gz
    rm -r dist
    use "$PWD/tools/bin" "$PWD/tools/lib/pkgconfig"
}

from_source() {
    build install
    /sbin/ldconfig
}

# `make check-deb` tests what apt does besides unpacking.
debian_packages() {
    build deb
    for package in "$source"/build/deb/*.deb; do
        dpkg --extract "$package" unpacked
    done
    cp -r --remove-destination unpacked/{etc,usr} /
    /sbin/ldconfig
}

# The distributions of RPM search /usr/lib64 by themselves.
rpm_packages() {
    build rpm RPM="$PWD/rpm"
    for package in rpm/*/*.rpm; do
        rpm2cpio "$package" | cpio --quiet --extract --make-directories --directory=/ './etc/*' './usr/*'
    done
    /sbin/ldconfig /usr/lib64
    use /usr/bin /usr/lib64/quorate/pkgconfig:/usr/lib64/pkgconfig
}

"$1"
env -i "${variables[@]}" bash -e "$2"
