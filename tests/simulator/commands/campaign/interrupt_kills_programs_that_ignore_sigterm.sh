#!/bin/bash
cat > stubborn << 'END'
trap '' TERM
echo "$$ $QUORATE_RUN_DIR" > began
while :; do :; done
END
quorate search --timeout 1h -- sh stubborn &> out &
await test -s began
kill -TERM $!
wait $! || test $? = 143
read -r process directory < began
test ! -e "/proc/$process"
test ! -e "$directory"
