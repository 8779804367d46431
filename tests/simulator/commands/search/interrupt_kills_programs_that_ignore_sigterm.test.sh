#!/bin/bash
cat > stubborn << 'END'
trap '' TERM
echo "$$ $QUORATE_RUN_DIR" > began
while :; do :; done
END
# In a shared /dev/shm, another cluster may take over the removal of the directory, and finish later.
unshare --map-root-user --mount bash -e << 'END'
. ./functions.sh
mount -t tmpfs tmpfs /dev/shm
quorate search --timeout 1h -- sh stubborn &> out &
await test -s began
kill -TERM $!
wait $! || test $? = 143
read -r process directory < began
test ! -e "/proc/$process"
test ! -e "$directory"
END
