#!/bin/sh
# Usage: check-precedence.sh LIBDIR SONAME...
# Warns if, after the next ldconfig, programs will not load these libraries from LIBDIR. Leaves the linker's cache as it is.
set -eu
PATH=$PATH:/usr/sbin:/sbin
directory=$(realpath "$1")
shift
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
ldconfig -X -C "$work/cache" 2> /dev/null || exit 0

for name; do
    chosen=$(ldconfig -C "$work/cache" -p | awk -v name="$name" '$1 == name { sub(/.* => /, ""); print; exit }')
    if [ -z "$chosen" ]; then
        echo "warning: programs will not find $directory/$name." >&2
    elif [ "$(realpath "$chosen")" != "$(realpath "$directory/$name")" ]; then
        echo "warning: programs will still load $chosen, and not the library in $directory." >&2
    else
        continue
    fi
    echo "To make all programs prefer the libraries in that directory, run as root:" >&2
    echo "  echo '$directory' > /etc/ld.so.conf.d/00-quorate.conf && ldconfig" >&2
    break
done
