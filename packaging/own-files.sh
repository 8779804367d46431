#!/bin/sh
# usage: own-files.sh check|remove FILE...
#
# Tells the files that a release of Quorate has installed from corosync's own libraries, headers and
# manual pages. They have the same names, so only the content can tell. `check` fails if one of the
# files exists and is not Quorate's, and `remove` removes those that are.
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

action=$1
shift
if [ "$action" = check ]; then
    for file; do
        if [ -e "$file" ] && ! is_ours "$file"; then
            echo "$file is not Quorate's, and would be overwritten; nothing was installed." >&2
            echo "Choose another PREFIX, such as /opt/quorate, or install the packages of 'make deb' or 'make rpm'." >&2
            exit 1
        fi
    done
    exit
fi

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
