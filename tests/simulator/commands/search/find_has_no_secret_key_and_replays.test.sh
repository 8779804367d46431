#!/bin/bash
# requires: user-namespaces corosync ip
build daemon 'abort()'
{
    printf 'totem {\nversion: 2\ncluster_name: c\ncrypto_cipher: aes256\ncrypto_hash: sha256\n'
    printf 'key: %s\n}\n' "$(printf 'madeupword%.0s' {1..13})"
    printf 'quorum {\nprovider: corosync_votequorum\n}\nnodelist {\n'
    for n in 1 2; do printf 'node {\nnodeid: %s\nname: n%s\nring0_addr: 192.0.2.%s\n}\n' $n $n $n; done
    echo '}'
} > secret.conf
exits 123 search --config secret.conf --other-machine --operations leave --runs 20 --finds finds --junit report.xml -- ./daemon
lacks madeupword report.xml
test -z "$(grep -rl madeupword finds || :)"
exits 123 quorate run -q --scenario finds/*/scenario.toml
exits 123 quorate run -q --real --scenario finds/*/scenario.toml
has SIGABRT
