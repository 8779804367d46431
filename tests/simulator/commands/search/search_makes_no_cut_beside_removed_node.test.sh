#!/bin/bash
conf() {
    printf 'totem {\nversion: 2\ncluster_name: c\n}\nquorum {\nprovider: corosync_votequorum\n}\nnodelist {\n'
    for n; do printf 'node {\nnodeid: %s\nring0_addr: 192.0.2.%s\n}\n' "$n" "$n"; done
    echo '}'
}
conf 1 2 3 > three.conf
conf 1 2 > two.conf
printf 'cluster = { config = "three.conf", other_machine = true }\nstep = [{ reload = "two.conf" }]\n' > shrink.toml
build daemon
exits 0 search --runs 10 --operations cut,partition,kill --scenario shrink.toml -- ./daemon
