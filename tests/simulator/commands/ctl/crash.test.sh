#!/bin/bash
# A served cluster that crashes, here because a node has lost its directory, tells its clients why.
# requires: cc
ctl() { quorate ctl --name "crash-$$" "$@"; }
serve() { quorate serve --detach --name "crash-$$" --owner $$ --pace manual > /dev/null; }
message='the cluster has crashed: open: No such file'

case_ctl_shows_the_message_until_the_name_is_served_again() {
    serve
    directory=$(quorate env --name "crash-$$" --directory)
    ctl kill 1
    rm -r "${directory:?}/node1"
    exits 1 ctl up 1
    has "$message"
    exits 1 ctl stop
    has "$message"
    while test -e "$directory"; do sleep 0.02; done
    serve
    passes ctl stop
    test ! -e "$directory+crash"
}

case_test_in_c_shows_the_message() {
    quorate export sdk
    cc crash.c -Isdk/include -Lsdk/lib -Wl,-rpath,"$PWD/sdk/lib" -lquorate -o crash
    passes ./crash
    grep "^quorate_up: .*$message" out
    grep "^quorate_stop: .*$message" out
}
