#!/bin/bash
# A history and its second run get no processor, and all later runs do.
build daemon
cat > starved << 'END'
echo >> runs
case $(wc -l < runs) in 2 | 3) kill -STOP $$ ;; esac
exec ./daemon
END
for result in '--finds=finds' '--output=found.toml'; do
    rm -f runs
    TMPDIR=$PWD exits 0 quorate search --seed 1 --jobs 1 --runs 1 --steps 1 --timeout 2 "$result" -- sh starved
    has 'exceeded --timeout, and passed'
    has 'the only run passed'
done
test "$(count_finds)" = 0
test ! -e found.toml
