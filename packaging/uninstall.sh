#!/bin/sh
# usage: uninstall.sh FILE...
#
# Removes those of the files that a release of Quorate has installed. Corosync's own libraries,
# headers and manual pages have the same names, so only the content can tell.
set -eu

# What every release has in its libraries, headers, manual pages and pkg-config files.
marks='rustc|^ \* SPDX-License-Identifier: MIT OR Apache-2\.0$|^\.TH .* "Quorate'
marks="$marks"'|^quorate_version=|^Name: (ncssdk|quorate)$'

is_ours() {
    [ -f "$1" ] || return 1
    # A manual page for a further name only includes another page.
    case $1 in
    *.[135]) included=$(sed -n '1s|^\.so ||p' "$1") ;;
    *) included= ;;
    esac
    LC_ALL=C grep -Eaqs "$marks" "${included:+${1%/*}/../}${included:-$1}"
}

# All files are judged first, because a link or a page is judged by the file that it leads to.
for file; do
    shift
    if is_ours "$file"; then
        set -- "$@" "$file"
    fi
done
rm -f -- "$@"

for file; do
    case ${file%/*} in
    */man[135] | */corosync | */pkgconfig) rmdir "${file%/*}" 2> /dev/null || true ;;
    esac
done
