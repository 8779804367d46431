#!/bin/bash
# The key own_network gives each node a network, however a program starts, and needs no root.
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
    passes as_nobody quorate search --scenario s.toml --jobs 3 --runs 6 --operations partition,power_off
    passes as_nobody quorate run -q --scenario s.toml --real
}

case_addresses_of_all_links_and_of_reload_are_reached() {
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
    exits 1 quorate run -q --scenario s.toml -- bash -c ': < /dev/tcp/fe80::2%eth0/7001'
    has 'Connection refused'
}

case_port_without_listener_refuses_and_outside_is_unreachable() {
    exits 1 quorate run -q --scenario s.toml -- bash -c ': < /dev/tcp/192.0.0.2/7001'
    has 'Connection refused'
    exits 1 quorate run -q --scenario s.toml -- bash -c ': < /dev/tcp/192.0.0.4/7001'
    has 'No route to host'
    lacks 'warning: not examined: answers'
}

case_user_keeps_id_and_may_add_address() {
    passes as_nobody quorate run -q --scenario s.toml --stop-at-end -- \
        sh -c 'ip address add 192.0.0.99/24 dev eth0 && id; sleep 99'
    has 'uid=65534'
}

case_checks_and_exec_run_in_network_of_their_node() {
    cat > own-address << 'END'
ip -o address show eth0 | grep "inet 192.0.0.$QUORATE_NODE/" && echo "$QUORATE_NODE" >> seen
END
    sed -i "1a invariant = { command = 'sh own-address', nodes = 'all' }" s.toml
    echo 'step = [{ power_off = 2 }, { power_on = 2 }]' >> s.toml
    passes as_nobody quorate run -q --scenario s.toml --stop-at-end -- sh -c 'quorate exec --node 3 -- sh own-address && sleep 99'
    has 'inet 192.0.0.3/'
    test "$(sort -u seen | xargs)" = '1 2 3'
}

case_node_takes_over_address_of_node_that_it_replaces() {
    corosync_conf 1 2 3 > old.conf
    corosync_conf 1 2 > two.conf
    corosync_conf 1 2 4 | sed s/192.0.2.4/192.0.2.3/ > new.conf
    cat > s.toml << 'END'
own_network = true
cluster.config = "old.conf"
expect.allow = ["no-connection"]
program = [{ command = "exec python3 -m http.server 7000", nodes = [4] }]
step = [{ leave = 3 }, { reload = "two.conf" }, { reload = "new.conf" }, { power_on = 4 },
        { node = 1, check = "bash -c ': < /dev/tcp/n4/7000'" }]
END
    passes quorate run -q --scenario s.toml
}

case_unresolved_names_of_links_resolve_on_nodes() {
    NODE='ring0_addr: n%.invalid' corosync_conf 1 2 3 > names.conf
    scenario 'n1.invalid n2.invalid n3.invalid' 'cluster = { config = "names.conf", other_machine = true }'
    passes quorate run -q --scenario s.toml
}

case_root_gets_no_user_namespace() {
    passes quorate run -q --scenario s.toml --invariant "readlink /proc/self/ns/user /proc/self/ns/net > inside"
    has "$(readlink /proc/self/ns/user)" inside
    lacks "$(readlink /proc/self/ns/net)" inside
}

case_private_nodes_reach_each_other() {
    sed -i 's|command =|private = ["/run"], &|' s.toml
    passes as_nobody quorate run -q --scenario s.toml
    sed -i /own_network/d s.toml
    passes as_nobody quorate run -q --scenario s.toml
}

case_other_account_on_private_node_has_virtual_time() {
    cat > s.toml << 'END'
cluster.nodes = 1
expect.allow = ["no-connection"]
program = [{ private = [], command = "setpriv --reuid 65534 sleep 3600 && echo awake; exec sleep 99" }]
step = [{ at = "3601s", check = "true" }]
END
    passes quorate run --scenario s.toml
    has awake
    lacks 'real time'
    lacks warning
}

case_served_cluster_cuts_programs_of_exec() {
    sed -i /eventually/d s.toml
    as_nobody quorate serve --detach --name "network-$$" --owner $$ --scenario s.toml > /dev/null
    call=(as_nobody quorate exec --name "network-$$" --node 1 -- timeout 2 bash -c ': < /dev/tcp/node2/7001')
    exits 1 "${call[@]}"
    has 'Connection refused'
    passes as_nobody quorate ctl --name "network-$$" partition 1 2,3
    exits 124 "${call[@]}"
}

# with_ip COMMAND: lets the command precede each call of ip(8).
with_ip() {
    mkdir bin
    printf '#!/bin/sh\n%s\nexec %s "$@"\n' "$1" "$(command -v ip)" > bin/ip
    chmod +x bin/ip
    PATH=$PWD/bin:$PATH
}
serve() { quorate serve --detach --name "network-$$" --owner $$ --scenario s.toml "$@"; }
ctl() { quorate ctl --name "network-$$" "$@"; }
on_node() { quorate exec --name "network-$$" --node "$1" -- "${@:2}"; }

# is_entered_at_once KEYS: exec finds the network of node 3 after each kind of boot, however slow.
is_entered_at_once() {
    cat > s.toml << END
cluster.nodes = 3
expect.allow = ["no-connection", "untested"]
step = [{ power_off = 3, after = "10s" }, { power_on = 3, after = "1s" }]
$1
END
    show=(on_node 3 "$(command -v ip)" address)
    with_ip 'sleep 0.2'
    passes serve --pace manual
    passes "${show[@]}"
    has 192.0.0.3
    passes ctl power-off 3
    passes ctl power-on 3
    passes "${show[@]}"
    has 192.0.0.3
    passes ctl advance 11s
    passes "${show[@]}"
    has 192.0.0.3
}

case_served_node_has_its_network_at_once() {
    is_entered_at_once 'own_network = true'
}

case_served_private_node_has_its_namespaces_at_once() {
    is_entered_at_once 'program = [{ command = "sleep infinity", private = [] }]'
}

case_detached_server_reports_failed_network() {
    sed -i /eventually/d s.toml
    with_ip 'echo Unknown device type >&2; exit 1'
    breaks serve
    has 'node 1: ip: Unknown device type'
}

case_private_node_that_never_had_power_is_not_entered() {
    cat > s.toml << END
cluster.nodes = 3
setup = [{ power_off = 3 }]
program = [{ command = "sleep infinity", private = ["/run"] }]
END
    passes serve
    exits 1 on_node 3 true
    has 'node 3: it has private paths, and no power'
}

case_node_that_a_reload_will_add_is_outside_the_network_of_the_machine() {
    corosync_conf 1 2 > two.conf
    corosync_conf 1 2 3 > three.conf
    scenario "192.0.2.1 192.0.2.2 192.0.2.3" 'cluster.config = "two.conf"
        step = [{ reload = "three.conf" }, { power_on = 3 }]'
    sed -i /eventually/d s.toml
    passes serve --pace manual
    passes on_node 3 readlink /proc/self/ns/net
    has net:
    lacks "$(readlink /proc/self/ns/net)"
}

case_reload_adds_no_node_that_would_not_be_private() {
    corosync_conf 1 2 > two.conf
    corosync_conf 1 2 3 > three.conf
    printf '%s\n' 'cluster.config = "two.conf"' 'program = [{ command = "sleep 100", client = true, private = [] }]' > s.toml
    passes serve --pace manual
    is_refused ctl reload three.conf
    has 'node 3 would not be private'
}

case_old_find_with_loopback_addresses_runs_on_shared_network() {
    NODE='ring0_addr: 127.0.0.%' corosync_conf 1 2 3 > loopback.conf
    cat > found.toml << END
found_by = "quorate 0.1.5"
own_network = true
cluster.config = "loopback.conf"
expect.allow = ["no-connection"]
step = [{ partition = [[1, 2], [3]] }, { check = 'test "\$(readlink /proc/self/ns/net)" = "$(readlink /proc/self/ns/net)"' }]
END
    passes quorate run -q --scenario found.toml
    passes quorate search --retry --runs 1 --scenario found.toml -- sleep 1h
}

case_burst_on_local_server_is_served() {
    for key in 'own_network = true' 'own_network = false' 'schedule = "plain"'; do
        printf '%s\n' "$key" 'cluster.nodes = 3' 'expect.allow = ["no-connection"]' > s.toml
        passes quorate run -q --scenario s.toml -- python3 local_burst.py
        has 'after a repeated SYN: True'
    done
}

case_power_cut_leaves_no_process_if_exec_reaps_late() {
    printf 'cluster.nodes = 1\nprogram = [{ command = "sleep infinity", private = [] }]' > s.toml
    passes serve
    read -r init _ <<< "$(cat "$(quorate env --name "network-$$" --directory)/node1/namespaces")"
    quorate exec --name "network-$$" -- sh -c 'touch entered; exec sleep infinity' &
    await test -e entered
    kill -STOP $!
    passes ctl power-off 1
    kill -CONT $!
    dies_of KILL wait $!
    timeout 30 sh -c "while test -e /proc/$init; do sleep 0.02; done"
    passes ctl power-on 1
}

case_libquorate_refuses_network_that_its_programs_would_miss() {
    sed -i /eventually/d s.toml
    quorate export sdk > /dev/null
    cat > test.c << 'END'
#include <quorate.h>
#include <stdio.h>
int main(void)
{
    const char *const options[] = {"--scenario", "s.toml", NULL};
    return quorate_start_with(options) ? 0 : (puts(quorate_error_text()), 1);
}
END
    cc test.c -Isdk/include -Lsdk/lib -lquorate -o test
    LD_LIBRARY_PATH=sdk/lib exits 1 ./test
    has 's.toml:1: own_network: the programs that this test starts would be outside'
}

case_node_without_usable_address_is_refused() {
    scenario unused 'cluster.nodes = [1, 70000]'
    is_refused quorate run --scenario s.toml
    has 'node 1 has no address'
    NODE='ring0_addr: 127.0.0.%' corosync_conf 1 2 3 > loopback.conf
    scenario unused 'cluster.config = "loopback.conf"'
    is_refused quorate run --scenario s.toml
    has 's.toml:1: own_network: no other node can reach the loopback address of node 1'
}

case_forbidden_namespace_is_refused_with_remedy() {
    breaks unshare -r sh -c 'echo 0 > /proc/sys/user/max_net_namespaces; quorate run --scenario s.toml'
    has "node 1: cannot create a network namespace"
    has "user.max_net_namespaces=10000"
}
