#!/bin/bash
# A served cluster that crashes, here because a node has lost its directory, tells its clients why.
# requires: cc
ctl() { quorate ctl --name "crash-$$" "$@"; }
serve() { quorate serve --detach --name "crash-$$" --owner $$ --pace manual > /dev/null; }
message='the cluster has crashed: open: No such file'

crash() {
    serve
    directory=$(quorate env --name "crash-$$" --directory)
    ctl kill 1
    rm -r "${directory:?}/node1"
    exits 1 ctl up 1
    has "$message"
    while test -e "$directory"; do sleep 0.02; done
}

case_ctl_shows_the_message_until_the_stop() {
    crash
    exits 1 ctl stop
    has "$message"
    exits 69 ctl status
}

case_message_does_not_outlast_the_next_cluster_of_the_name() {
    crash
    serve
    test ! -e "$directory+crash"
    passes ctl stop
}

case_test_in_c_shows_the_message() {
    quorate export sdk
    cc crash.c -Isdk/include -Lsdk/lib -Wl,-rpath,"$PWD/sdk/lib" -lquorate -o crash
    passes ./crash
    grep "^quorate_up: .*$message" out
    grep "^quorate_stop: .*$message" out
}
