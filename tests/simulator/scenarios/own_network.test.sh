#!/bin/bash
# The key own_network makes the nodes' addresses local, and is refused where it cannot work.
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

chmod 777 .
as_nobody() { setpriv --reuid 65534 --regid 65534 --clear-groups env HOME=/nonexistent PATH="$PATH:/usr/bin" "$@"; }

case_one_scenario_serves_run_jobs_and_real_daemons() {
    passes as_nobody quorate run -q --scenario s.toml
    lacks warning
    breaks as_nobody quorate search --scenario s.toml --jobs 3 --runs 6 --operations partition
    has 'has escaped the fault'
    passes as_nobody quorate search --scenario s.toml --jobs 3 --runs 6 --operations pause
    passes as_nobody quorate run -q --scenario s.toml --real
}

case_addresses_of_all_links_and_of_reload_are_local() {
    export NODE='ring0_addr: 10.0.0.%;ring1_addr: 2001:db8::%'
    corosync_conf 1 2 > two.conf
    corosync_conf 1 2 3 > three.conf
    scenario "2001:db8::1 2001:db8::2 2001:db8::3" 'cluster.config = "two.conf"
        step = [{ reload = "three.conf" }, { power_on = 3 }]'
    passes quorate run -q --scenario s.toml
}

case_link_local_address_is_not_refused() {
    NODE='ring0_addr: fe80::%' corosync_conf 1 2 > local.conf
    printf 'own_network = true\ncluster.config = "local.conf"' > s.toml
    exits 1 quorate run -q --scenario s.toml -- bash -c ': < /dev/tcp/fe80::2%lo/7001'
    has 'Connection refused'
}

case_port_without_listener_refuses_and_outside_is_unreachable() {
    exits 1 quorate run -q --scenario s.toml -- bash -c ': < /dev/tcp/192.0.0.2/7001'
    has 'Connection refused'
    exits 1 quorate run -q --scenario s.toml -- bash -c ': < /dev/tcp/192.0.0.4/7001'
    has 'Network is unreachable'
    lacks 'warning: not examined: answers'
}

case_user_keeps_id_and_gains_no_capability() {
    passes as_nobody quorate run -q --scenario s.toml --stop-at-end -- sh -c 'id; grep ^Cap /proc/self/status; sleep 99'
    has 'uid=65534'
    test "$(grep -c 'Cap\(Inh\|Prm\|Eff\|Amb\):.0*$' out)" = 4
}

case_root_gets_no_user_namespace() {
    passes quorate run -q --scenario s.toml --invariant "readlink /proc/self/ns/user /proc/self/ns/net > inside"
    has "$(readlink /proc/self/ns/user)" inside
    lacks "$(readlink /proc/self/ns/net)" inside
}

case_private_node_is_refused_but_not_on_real_daemons() {
    sed -i 's|command =|private = ["/run"], &|' s.toml
    for subcommand in run search; do
        is_refused quorate $subcommand --scenario s.toml
        has "s.toml:1: own_network: the program 'python3' makes its nodes private"
    done
    passes quorate run -q --scenario s.toml --real
}

case_served_cluster_is_refused() {
    sed -i /eventually/d s.toml
    is_refused quorate serve --scenario s.toml
    has 's.toml:1: own_network: the programs that a test starts'
}

case_node_without_known_address_is_refused() {
    scenario unused 'cluster.nodes = [1, 70000]'
    is_refused quorate run --scenario s.toml
    has 'node 1 has no address'
    NODE='ring0_addr: n%.invalid' corosync_conf 1 2 3 > names.conf
    scenario unused 'cluster = { config = "names.conf", other_machine = true }'
    is_refused quorate run --scenario s.toml
    has 'the host name n1.invalid of node 1 does not resolve'
}

case_forbidden_namespace_is_refused_with_remedy() {
    breaks unshare -r sh -c 'echo 0 > /proc/sys/user/max_net_namespaces; quorate run --scenario s.toml'
    has "own_network: cannot create a network namespace"
    has "user.max_net_namespaces=10000"
}
