#!/bin/sh
# Installs the Debian packages that the tests require, or those in the arguments. Without root it prints the command that
# installs the packages; the suites skip tests that require them.
set -eu
cd "$(dirname "$0")/.."

list=${*:-$(sed 's/#.*//' tests/packages)}
missing=
for package in $list; do
    if ! dpkg-query -W -f '${Status}' "$package" 2>/dev/null | grep -q 'ok installed'; then
        missing="$missing $package"
    fi
done
[ -n "$missing" ] || exit 0

if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
    echo "deps: some tests will be skipped; for them, on Debian: sudo apt install$missing" >&2
    exit 0
fi

# Keeps packages from starting their daemons.
policy=/usr/sbin/policy-rc.d
if [ ! -e $policy ]; then
    printf '#!/bin/sh\nexit 101\n' > $policy
    chmod +x $policy
    trap 'rm -f $policy' EXIT
fi
export DEBIAN_FRONTEND=noninteractive
# An outdated package list may name removed files: refresh it and retry.
apt-get install -y --no-install-recommends $missing >/dev/null 2>&1 || {
    apt-get update -q
    apt-get install -y -q --no-install-recommends $missing
}
