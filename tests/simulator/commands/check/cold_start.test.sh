#!/bin/bash
# What `quorate check` says about a cold start and the token timeout holds on real daemons.

# configure QUORUM VOTES...: writes a corosync.conf with these quorum options, and checks it.
configure() {
    local votes
    # shellcheck disable=SC2046 # Each id is a word.
    TOTEM='token: 1000' QUORUM=$1 NODE='ring0_addr: 192.0.2.%;quorum_votes: ?' corosync_conf $(seq $(($# - 1))) > corosync.conf
    for votes in "${@:2}"; do sed -i "0,/?/s//$votes/" corosync.conf; done
    passes quorate check --other-machine --json corosync.conf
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
    passes quorate run --real --scenario s.toml
}

case_two_node_needs_both_nodes() {
    configure 'two_node: 1' 1 1
    has 'both nodes must boot, because two_node implies wait_for_all'
    boots 1 2
}

case_three_nodes_need_any_two() {
    configure '' 1 1 1
    has 'any 2 of the 3 nodes must boot'
    has 'the token timeout is 1650 ms: 1000 ms from token, plus 1 x 650 ms'
    boots 3 2
}

case_node_with_majority_of_votes_must_boot() {
    configure '' 1 3 1
    has 'for a cold start, n2 must boot'
    boots 1,3 2
}

case_tie_breaker_does_not_help_at_cold_start() {
    configure 'auto_tie_breaker: 1' 1 1 1 1
    has 'any 3 of the 4 nodes must boot'
    boots 1,2 3
}

case_uneven_votes_name_smaller_set() {
    configure '' 2 1 1 1
    has 'any 3 of the 4 nodes must boot; fewer can be enough, such as n1 and n2'
    boots 3,4 2
}

case_two_node_without_wait_for_all_needs_one_node() {
    configure 'two_node: 1;wait_for_all: 0' 1 1
    has 'any 1 of the 2 nodes must boot'
}
