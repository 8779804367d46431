#!/bin/bash
# A preload library and a cluster with different versions of their protocol refuse each other.
# requires: strace
quorate serve --detach --name "versions-$$" --owner $$ --pace manual > /dev/null
cluster=$(quorate env --name "versions-$$" --directory)

case_library_refuses_cluster() {
    for pace in real idle; do
        # shellcheck disable=SC2016 # The program's shell expands the variable.
        breaks quorate run -q --pace $pace -- sh -c 'echo v000999 1<> "$QUORATE_RUN_DIR/../reports"; exec touch ran'
        has 'touch: libquorate_preload.so has version'
        has 'and the cluster has version 999; take the library in LD_PRELOAD and the command quorate from one release'
        test ! -e ran
    done
}

# A sandbox may kill a program that opens a file for writing.
case_check_only_reads() {
    passes quorate exec --name "versions-$$" --node 1 -- strace -e trace=openat -o calls true
    passes grep '"reports", O_RDONLY' calls
    lacks '"reports", O_RDWR' calls
}

case_cluster_refuses_library_and_continues() {
    dies_of KILL python3 -c 'import socket, sys
connection = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
connection.connect(sys.argv[1])
connection.send(bytes(56))
connection.recv(1)' "$cluster/timers"
    has 'libquorate_preload.so has version 1 of its protocol, and the cluster has version'
    passes quorate ctl --name "versions-$$" stop
}
