#!/bin/bash
# A program has its node's name as its host name, and that name leads to a local address.
# shellcheck disable=SC2016 # The programs expand their own variables.
export PORT=$((10000 + $$ % 20000))
corosync_conf 1 2 3 > corosync.conf
scenario() {
    printf '%s\n' 'cluster = { config = "corosync.conf", other_machine = true }' 'expect.allow = ["no-connection"]' "$@" > s.toml
}

case_each_way_to_start_program_gives_name_of_its_node() {
    scenario 'step = [{ check = "python3 names.py > check" }]'
    passes quorate run -q --scenario s.toml
    has 'n1 127.1.0.1' check
    scenario
    passes quorate run -q --scenario s.toml --node 2 -- python3 names.py
    has 'n2 127.1.0.2'
    passes quorate run -q --scenario s.toml --pace real -- sh -c 'env -i uname -n; quorate exec --node 3 -- uname -n
        QUORATE_RUN_DIR=${QUORATE_RUN_DIR%1}2 uname -n'
    test "$(xargs < out)" = 'n1 n3 n2'

    quorate serve --detach --name "names-$$" --owner $$ --config corosync.conf --other-machine > /dev/null
    passes quorate exec --name "names-$$" --node 3 -- python3 names.py
    has 'n3 127.1.0.3'
    passes sh -c 'for node in 1 2; do eval "$(quorate env --name "$1" $node)"; uname -n; done' sh "names-$$"
    test "$(grep -v warning out | xargs)" = 'n1 n2'
}

case_all_nodes_can_listen_at_one_port_and_find_each_other() {
    scenario 'program = [{ command = "getent hosts n3 && STAY=1 PEERS=\"n1 n2 n3\" python3 names.py" }]'
    passes quorate run -q --scenario s.toml
    test "$(grep -c '127.1.0.3 *n3' out)" = 3
    has 'n1 127.1.0.1'
    has 'n3 127.1.0.3'
}

case_private_node_can_listen_at_its_name() {
    scenario 'program = [{ private = ["/var/lib/service"], command = "python3 names.py" }]'
    passes quorate run -q --scenario s.toml
    has 'n1 192.0.2.1'
    has 'n3 192.0.2.3'
}

case_closed_port_of_other_node_refuses_without_warning() {
    scenario
    exits 1 quorate run -q --scenario s.toml -- bash -c 'echo > /dev/udp/n2/$PORT && echo > /dev/tcp/n2/$PORT'
    has 'Connection refused'
    lacks 'not examined'
}

case_name_has_address_of_node_in_own_network() {
    scenario 'own_network = true'
    passes quorate run -q --scenario s.toml --node 2 -- python3 names.py
    has 'n2 192.0.2.2'
}

case_node_without_name_is_not_named_after_live_address() {
    sed -i '/^name:/d' corosync.conf
    sed -i 's/^version: 2/&\ntransport: udpu/' corosync.conf
    scenario
    passes quorate run -q --scenario s.toml --node 2 -- python3 names.py
    has 'node2 127.1.0.2'
}

case_reentrant_lookups_keep_their_names_apart() {
    cc -o lookups lookups.c
    scenario
    passes quorate run -q --scenario s.toml -- ./lookups
    has 'n1 n2 ERANGE'
}
