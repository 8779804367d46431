#!/bin/bash
# A change of a node's network that the simulation cannot follow takes the verdict, and others keep it.
# requires: ip nft tc
TOTEM='token: 1000' corosync_conf 1 2 3 > corosync.conf

# changing COMMAND [LINE]: runs the command on node 1, and lets five seconds pass.
changing() {
    printf 'own_network = true\ncluster.config = "corosync.conf"\nexpect.allow = ["no-connection"%s]\n' "${2:-}" > s.toml
    quorate run -q --scenario s.toml -- sh -ec "$1; sleep 5"
}

rule() { echo "nft 'table inet t { chain $1 { type filter hook $1 priority 0; $2; }; }'"; }

case_lasting_cut_of_corosync_takes_verdict() {
    for change in 'ip link set eth0 down' 'ip address delete 192.0.2.1/24 dev eth0' 'ip route add blackhole 192.0.2.3' \
        "$(rule input 'udp dport 5405 drop')" "$(rule output 'ip daddr 192.0.2.2 reject')" "$(rule input 'policy drop')"; do
        breaks changing "$change"
        has 'node 1 cut its corosync off from node'
        has 'pass --real'
        passes changing "$change" ', "uncut-traffic"'
    done
}

case_changes_that_corosync_survives_keep_verdict() {
    for change in 'ip link set eth0 down; sleep 0.5; ip link set eth0 up' "$(rule input 'tcp dport 80 drop')" \
        "$(rule input 'policy drop; ct state established accept')" 'ip address add 10.9.0.1/24 dev eth0' \
        'ip address add 192.0.2.9/24 dev eth0 valid_lft 60 preferred_lft 60' \
        'echo 1 > /proc/sys/net/ipv4/tcp_mtu_probing; echo 10 > /proc/sys/net/ipv4/tcp_fin_timeout'; do
        passes changing "$change"
    done
}

case_what_is_not_simulated_takes_verdict() {
    breaks changing 'tc qdisc add dev eth0 root pfifo'
    has 'node 1 added a queue discipline'
    has 'pass --real'
    breaks changing 'ip address add 192.0.2.9/24 dev eth0 valid_lft 3 preferred_lft 3'
    has 'node 1 set the lifetime of an address'
    breaks changing 'python3 -c "import socket; socket.socket().setsockopt(socket.IPPROTO_TCP, 16, 1)"'
    has 'node 1 set TCP_THIN_LINEAR_TIMEOUTS'
}

# talks_within COMMAND KEEPALIVE: changes the network while a connection within the node is open, and then uses that.
talks_within() {
    cat > within.py << END
import socket, subprocess, time
listener = socket.create_server(("", 7000))
client = socket.create_connection(("192.0.2.1", 7000))
client.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, $2)
server = listener.accept()[0]
subprocess.run("""$1""", shell=True, check=True)
client.sendall(b"x")
time.sleep(1)
subprocess.run(["nft", "flush", "ruleset"], check=True)
server.settimeout(5)
assert server.recv(1) == b"x"
END
    changing 'python3 within.py'
}

case_only_rule_that_hits_connection_within_node_takes_verdict() {
    for keepalive in 0 1; do
        passes talks_within "$(rule input 'ct state invalid drop') " $keepalive
        breaks talks_within "$(rule input 'tcp dport 7000 drop') " $keepalive
        has 'node 1 blocked a connection between two of its own sockets'
    done
}

case_step_that_is_not_simulated_takes_verdict() {
    printf 'cluster.nodes = 3\nstep = [{ packet_loss = { node = 1, percent = 10 } }]\n' > s.toml
    breaks quorate run -q --scenario s.toml
    has 's.toml:2: the step: the simulation does not model packet loss; use --real'
}
