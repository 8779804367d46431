#!/bin/bash
# restore-export.sh STORED DIRECTORY: rebuilds an export from its stored list of files and links.
# The release recognizes its files by size and time, so files of zeros stand in for their content.
set -eu
stored=$(realpath "$1")
mkdir "$2"
cd "$2"
grep -v '^#' "$stored/quorate-export.txt" | while read -r file size time; do
    mkdir -p "${file%/*}"
    target=$(awk -v file="$file" '$1 == file { print $2 }' "$stored/links")
    if [ -n "$target" ]; then
        ln -s "$target" "$file"
    else
        truncate -s "$size" "$file"
    fi
    touch -h -d "@$time" "$file"
done
cp "$stored/quorate-export.txt" lib
