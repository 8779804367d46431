#!/bin/bash
# A /dev/log of the test stands for the machine's journal.
unshare --map-root-user --mount bash -e << 'END'
. ./functions.sh
mkdir dev dev/shm
for name in null urandom; do touch dev/$name; mount --bind /dev/$name dev/$name; done
mount -t tmpfs tmpfs dev/shm
python3 -uc '
import socket
journal = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
journal.bind("dev/log")
while True: print(journal.recv(999))' > journal &
await test -S dev/log
mount --rbind dev /dev
for flags in -O0 '-O2 -D_FORTIFY_SOURCE=2'; do
    cc $flags logger.c -o logger
    ./logger 2> expected
    passes quorate run -q --nodes 1 --node all -- sh -c './logger 2> copy; logger -t tool by socket'
    cmp expected copy
    echo 'tool: by socket' >> expected
    sed -n 's/.* syslog: //p' out | diff expected -
done
logger last
await grep -q last journal
test "$(wc -l < journal)" = 7
END
