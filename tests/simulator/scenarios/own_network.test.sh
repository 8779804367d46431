#!/bin/bash
# requires: root ip
# scenario ADDRESSES [LINES]: three greeters, which must all reach their neighbour.
scenario() {
    cat > s.toml << END
own_network = true
settle = "1s"
eventually = 'cd \$QUORATE_SHARED_DIR && ls greeted1 greeted2 greeted3'
program = [{ command = "exec python3 greeter.py $1" }]
expect.allow = ["no-connection"]
${2:-cluster.nodes = 3}
END
}
scenario "192.0.0.1 192.0.0.2 192.0.0.3"

# config NODES FORMAT: prints a corosync.conf whose second link has addresses of this format.
config() {
    printf 'totem {\nversion: 2\ncluster_name: c\n}\nquorum {\nprovider: corosync_votequorum\n}\nnodelist {\n'
    for node in $(seq "$1"); do
        printf 'node {\nnodeid: %s\nname: n%s\nring0_addr: 10.0.0.%s\nring1_addr: %s\n}\n' "$node"{,,} "${2/N/$node}"
    done
    echo '}'
}

chmod 777 .
as_nobody() { setpriv --reuid 65534 --regid 65534 --clear-groups env HOME=/nonexistent PATH="$PATH:/usr/bin" "$@"; }

case_one_scenario_serves_run_jobs_and_real_daemons() {
    exits 0 as_nobody quorate run -q --scenario s.toml
    lacks warning
    exits 0 as_nobody quorate search --scenario s.toml --jobs 3 --runs 6 --operations partition
    has 'has escaped the fault'
    exits 0 as_nobody quorate run -q --scenario s.toml --real
}

case_addresses_of_all_links_and_of_reload_are_local() {
    config 2 2001:db8::N > two.conf
    config 3 2001:db8::N > three.conf
    scenario "2001:db8::1 2001:db8::2 2001:db8::3" 'cluster.config = "two.conf"
        step = [{ reload = "three.conf" }, { power_on = 3 }]'
    exits 0 quorate run -q --scenario s.toml
}

case_port_without_listener_refuses_and_outside_is_unreachable() {
    exits 1 quorate run -q --scenario s.toml -- bash -c ': < /dev/tcp/192.0.0.2/7001'
    has 'Connection refused'
    exits 1 quorate run -q --scenario s.toml -- bash -c ': < /dev/tcp/192.0.0.4/7001'
    has 'Network is unreachable'
    lacks 'warning: not examined: answers'
}

case_user_keeps_id_and_gains_no_capability() {
    exits 0 as_nobody quorate run -q --scenario s.toml --stop-at-end -- sh -c 'id; grep ^Cap /proc/self/status; sleep 99'
    has 'uid=65534'
    test "$(grep -c 'Cap\(Inh\|Prm\|Eff\|Amb\):.0*$' out)" = 4
}

case_root_gets_no_user_namespace() {
    exits 0 quorate run -q --scenario s.toml --invariant "readlink /proc/self/ns/user /proc/self/ns/net > inside"
    has "$(readlink /proc/self/ns/user)" inside
    lacks "$(readlink /proc/self/ns/net)" inside
}

case_private_node_is_refused_but_not_on_real_daemons() {
    sed -i 's|command =|private = ["/run"], &|' s.toml
    for subcommand in run search; do
        exits 64 quorate $subcommand --scenario s.toml
        has "s.toml:1: own_network: the program 'python3' makes its nodes private"
    done
    exits 0 quorate run -q --scenario s.toml --real
}

case_served_cluster_is_refused() {
    sed -i /eventually/d s.toml
    exits 64 quorate serve --scenario s.toml
    has 's.toml:1: own_network: the programs that a test starts'
}

case_unresolved_name_is_refused() {
    config 3 nN.invalid > names.conf
    scenario unused 'cluster = { config = "names.conf", other_machine = true }'
    exits 64 quorate run --scenario s.toml
    has 'the host name n1.invalid of node 1 does not resolve'
}

case_forbidden_namespace_is_refused_with_remedy() {
    exits 125 unshare -r sh -c 'echo 0 > /proc/sys/user/max_net_namespaces; quorate run --scenario s.toml'
    has "own_network: cannot create a network namespace"
    has "user.max_net_namespaces=10000"
}
