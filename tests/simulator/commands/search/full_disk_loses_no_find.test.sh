#!/bin/bash
build daemon 'exit(3)'
mkdir finds
# The disk grows, so that one write after another fails. Each search continues the one before.
unshare --map-root-user --mount bash -e << 'END'
. ./functions.sh
mount -t tmpfs -o size=4k tmpfs finds
for size in 8 20 28 36 1000; do
    mount -t tmpfs --options-mode ignore -o remount,size=${size}k tmpfs finds
    search --runs 4 --jobs 1 --operations partition --finds finds -- ./daemon &> out || :
    test "$(count_finds)" != 0 || has '[[step]]'
    cat out >> all
done
has 'No space left on device' all
test "$(count_finds)" = 1
has '</svg>' finds/*/timeline.svg
has '10 of 10 replays' finds/.report/index.html
END
