#!/bin/bash
# configure QUORUM VOTES...: writes a corosync.conf with these quorum options, and checks it.
configure() {
    local id=0 votes
    {
        printf 'totem {\nversion: 2\ncluster_name: cold\ntoken: 1000\n}\n'
        printf 'quorum {\nprovider: corosync_votequorum\n%b\n}\nnodelist {\n' "$1"
        for votes in "${@:2}"; do
            id=$((id + 1))
            printf 'node {\nname: n%d\nnodeid: %d\nring0_addr: 192.0.2.%d\n' $id $id $id
            printf 'quorum_votes: %d\n}\n' "$votes"
        done
        echo '}'
    } > corosync.conf
    exits 0 quorate check --other-machine --json corosync.conf
}

# boots NODES LAST: real daemons have no quorum with NODES, and get it with the node LAST.
boots() {
    local token
    token=$(grep -o 'token timeout is [0-9]*' out | tr -dc 0-9)
    cat > s.toml << END
settle = "1s"
cluster = { config = "corosync.conf", other_machine = true, start = false }
step = [
    { up = [$1], expect = [{ quorate = false }] },
    { up = $2, expect = [{ quorate = true }] },
    { node = $2, check = "corosync-cmapctl -g runtime.config.totem.token | grep -w $token" },
]
END
    exits 0 quorate run --real --scenario s.toml
}

configure 'two_node: 1' 1 1
has 'both nodes must boot, because two_node implies wait_for_all'
boots 1 2
configure '' 1 1 1
has 'any 2 of the 3 nodes must boot'
has 'the token timeout is 1650 ms: 1000 ms from token, plus 1 x 650 ms'
boots 3 2
configure '' 1 3 1
has 'for a cold start, n2 must boot'
boots 1,3 2
configure 'auto_tie_breaker: 1' 1 1 1 1
has 'any 3 of the 4 nodes must boot'
boots 1,2 3
configure '' 2 1 1 1
has 'any 3 of the 4 nodes must boot; fewer can be enough, such as n1 and n2'
boots 3,4 2
configure 'two_node: 1\nwait_for_all: 0' 1 1
has 'any 1 of the 2 nodes must boot'

sed -i '/^version/a transport: udpu' corosync.conf
exits 0 quorate check --other-machine --json corosync.conf
has 'change to knet'
lacks ring1_addr
