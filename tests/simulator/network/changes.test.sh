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
        'ip address add 192.0.2.9/24 dev eth0 valid_lft 60 preferred_lft 60' "$(rule input 'limit rate 3/minute log')" \
        "nft 'table inet t { chain logs {}; }'; $(rule input 'limit rate 3/minute jump logs')" \
        "nft 'table inet t { set recent { type ipv4_addr; timeout 1m; }; }'; $(rule input 'ip saddr @recent drop')" \
        "$(rule output 'tcp flags syn tcp option maxseg size set 1400 accept')" \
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
    breaks changing 'python3 -c "import socket; socket.socket().setsockopt(socket.IPPROTO_TCP, socket.TCP_LINGER2, 5)"'
    has 'node 1 set TCP_LINGER2'
}

case_rule_that_is_not_simulated_takes_verdict() {
    breaks changing "$(rule input 'tcp dport 80 limit rate over 10/second drop')"
    has 'node 1 set a rate limit in its firewall'
    breaks changing "nft 'table inet t { set banned { type ipv4_addr; timeout 1m; elements = { 10.0.0.1 }; }; }'"
    has 'node 1 set a timeout in its firewall'
    breaks changing "nft 'table inet t { set seen { type ipv4_addr; timeout 1m; }; }'; $(rule input 'add @seen { ip saddr }')"
    has 'node 1 set a rule that adds to a set'
    breaks changing "$(rule input 'tcp option maxseg size > 1460 drop')"
    has 'node 1 set a rule that checks the segment size'
    setting=nf_conntrack_tcp_timeout_established
    passes changing "$(rule input 'ct state invalid drop'); echo 600 > /proc/sys/net/netfilter/$setting"
    breaks changing "$(rule input 'ct state invalid drop'); echo 2 > /proc/sys/net/netfilter/$setting"
    has "node 1 set $setting"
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

# strands OPTIONS SIZE: removes the address of a connection within the node, and waits for the error.
strands() {
    cat > strand.py << END
import errno, socket, subprocess
def change(verb): subprocess.run(["ip", "address", verb, "192.0.2.100/24", "dev", "eth0"], check=True)
change("add")
listener = socket.create_server(("", 7000))
client = socket.create_connection(("192.0.2.100", 7000), timeout=60)
for option in [$1]:
    client.setsockopt(*option)
server = listener.accept()[0]
change("delete")
client.sendall(bytes($2))
try:
    client.recv(1)
except OSError as error:
    print(errno.errorcode.get(error.errno, "silence"))
END
    changing 'python3 strand.py'
}

case_connection_within_node_follows_address_that_leaves() {
    for size in 1 30000; do
        passes strands '(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 5000)' $size
        has EHOSTUNREACH
    done
    keepalive='(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)'
    passes strands "$keepalive" 0
    has silence
    breaks strands "$keepalive, (socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 5)" 0
    has 'node 1 lost the address of a connection between its own sockets'
}

# Programs such as corosync give a link-local address the scope that Linux gives the first interface.
case_interface_has_usual_index() {
    index='ip -oneline link show eth0 | cut -d: -f1'
    usual=$(unshare --map-root-user --net sh -c "ip link add name other type veth peer name eth0; $index")
    passes changing "test \$($index) = $usual"
}

case_step_that_is_not_simulated_takes_verdict() {
    printf 'cluster.nodes = 3\nstep = [{ packet_loss = { node = 1, percent = 10 } }]\n' > s.toml
    breaks quorate run -q --scenario s.toml
    has 's.toml:2: the step: the simulation does not model packet loss; use --real'
}
