#!/bin/bash
build daemon
for words in '--invariant ./typo -- ./daemon' '--eventually ./daemon.c -- ./daemon' '--check typo -- ./daemon' \
    '-- ./typo' '--node all -- ./typo'; do
    # shellcheck disable=SC2086 # several words
    exits 64 search --finds finds $words
    has 'cannot be executed'
    test "$(count_finds)" = 0
done

for command in 'python3 typo.py' 'sh typo.sh' 'awk -f typo.awk'; do
    exits 64 search --invariant "$command" -- ./daemon
    has 'cannot be executed'
done
exits 64 search -- python3 typo.py

# A command that is missing only after a violation must not hide that violation.
lease=\$QUORATE_NODE_DIR/lease
build daemon "system(\"touch $lease\")"
exits 123 search --operations partition --invariant "test ! -e $lease || ./typo" -- ./daemon
