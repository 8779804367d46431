#!/bin/bash
# conf TOTEM [MORE]: prints a file with three nodes. A semicolon ends a line.
conf() {
    echo "totem {;version: 2;cluster_name: c;$1;};quorum {;provider: corosync_votequorum;};${2:-};nodelist {"
    for n in 1 2 3; do echo "node {;nodeid: $n;name: n$n;quorum_votes: 1;ring0_addr: 192.0.2.$n;}"; done
    echo '}'
}
# check STATUS ARGUMENT...: leaves the report in one line.
check() {
    sed -i 's/;/\n/g' ./*.conf
    exits "$1" quorate check --other-machine "${@:2}"
    tr -s ' \n' ' ' < out > line
    mv line out
}

conf 'transport: udpu;crypto_cipher: aes256;crypto_hash: sha256' > either.conf
check 2 either.conf
has 'refuses it'
has "1000 ms from corosync 2's default of token"
lacks 'written for'
conf 'transport: udpu;crypto_cipher: aes256;crypto_hash: sha256' 'system {;sched_rr: no;}' > third.conf
check 2 third.conf
lacks 'corosync 2'

conf '' > plain.conf
check 0 --watchdog 5s plain.conf
has 'set totem.token_coefficient to 0'

conf 'config_version: 4;interface {;linknumber: 0;mcastport: 5405;}' > old.conf
conf 'config_version: 5;interface {;linknumber: 0;mcastport: 5505;}' > new.conf
check 0 new.conf --from old.conf
grep -q 'config_version leaves no numbers.* 1\. .*stage-2.conf' out
conf 'config_version: 4;token: 5000;interface {;linknumber: 0;mcastport: 5405;}' > same.conf
check 0 same.conf --from old.conf
grep -q 'first set it to 5 in the new file.* 1\. ' out
