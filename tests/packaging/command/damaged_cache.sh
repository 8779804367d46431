#!/bin/sh -e
# Damages the copy of the preload library that the command $1 keeps. command.rs runs this with a private /var/tmp.
quorate=$1
run() { "$quorate" run --quiet -- corosync-quorumtool -s; }

run
cd /var/tmp/.quorate-*
library=libquorate_preload.so
cp $library ../intact
inode=$(stat --format=%i $library)
run
test "$(stat --format=%i $library)" = "$inode"

shorten() { truncate --size=-1 $library; }
lengthen() { printf x >> $library; }
change_last_byte() { shorten && lengthen; }

for damage in shorten lengthen change_last_byte; do
    $damage
    run
    cmp $library ../intact
done
