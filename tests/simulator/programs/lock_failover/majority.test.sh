#!/bin/bash
# A side with quorum gets libncssdk's locks only with a majority of the node list, or after an override.
# requires: cc corosync-quorumtool
quorate export sdk
cc -w holder.c -Isdk/include -Lsdk/lib -Wl,-rpath,"$PWD/sdk/lib" -lncssdk -o holder

# run NODES STEPS: node 1 has the lock before the steps, and the last node waits for it. $QUORUM has the options.
# The file `wrong` proves nothing here, because a new holder may precede the old one's eviction by a moment.
run() {
    # shellcheck disable=SC2046 # Each id is an argument.
    TOTEM='token: 1000;token_coefficient: 0' corosync_conf $(seq "$1") > corosync.conf
    cat > s.toml << END
cluster.config = "corosync.conf"
expect = { violations = "any", allow = ["lost-connection", "no-connection", "unread-events"] }
step = [
    $(check 1 "touch \$QUORATE_NODE_DIR/go") $(state 1 holds)
    $(check "$1" "touch \$QUORATE_NODE_DIR/go") $(state "$1" waits)
    $2
]
[[program]]
nodes = [1, $1]
command = "until test -e \$QUORATE_NODE_DIR/go; do sleep 0.2; done; exec ./holder"
END
    passes quorate run --stop-at-end --timeout 5m --scenario s.toml
}
check() { echo "{ node = $1, check = '''$2''', within = '1m' },"; }
state() { check "$1" "grep $2 \$QUORATE_SHARED_DIR/state$1"; }
says() { check "$1" "quorate status --locks | grep -- '$2'"; }
split() { echo "{ partition = [[$1], [$2]] },"; }

case_last_man_standing_ends_below_a_majority() {
    QUORUM='last_man_standing: 1;wait_for_all: 1' run 5 "
        $(split 1,2,3 4,5) $(check 1 'corosync-quorumtool -s | grep "Expected votes: *3"')
        $(split 1,2 3,4,5) $(says 1 'only 2 of the 5 votes') $(state 1 refused) $(state 5 holds)"
}

case_override_lasts_until_a_majority_has_returned() {
    QUORUM='last_man_standing: 1' run 5 "
        { kill = [4, 5] }, $(check 1 'corosync-quorumtool -s | grep "Expected votes: *3"')
        { kill = 3 }, $(state 1 refused) $(says 1 'run: corosync-quorumtool -e 2')
        $(check 1 'corosync-quorumtool -e 2') $(state 1 holds)
        { up = 3 }, { check = 'true' }, $(state 1 holds)
        { kill = 3 }, $(state 1 refused)"
}

case_tie_breaker_does_not_move() {
    QUORUM='auto_tie_breaker: 1' run 4 "
        $(split 1 2,3,4) $(state 4 holds) $(split 1,2 3,4) $(state 4 refused) $(state 1 holds)
        $(split 3 1,2,4) $(split 1,3 2,4) $(state 1 holds) $(state 4 refused)
        $(split 1 2,3,4) $(state 4 holds) $(split 1,3 2,4) $(says 4 'only the one with node 1') $(state 4 refused)"
}

case_leftover_two_node_leaves_the_lock_to_the_majority() {
    QUORUM='two_node: 1' run 3 "$(split 1 2,3) $(state 1 refused) $(state 3 holds)
        $(check 1 'quorate status --locks --json | tr -d " \n" | grep "no_majority.:{.votes.:1,.total.:3}"')"
}

case_leftover_expected_votes_are_no_override() {
    QUORUM='expected_votes: 3' run 5 "$(split 1,2,3 4,5) { restart = [4, 5] },
        $(says 5 'only 2 of the 5 votes') $(state 5 refused) $(state 1 holds)"
}
