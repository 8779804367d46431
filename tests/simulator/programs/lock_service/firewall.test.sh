#!/bin/bash
# With udpu, a corosync behind a firewall forms no ring. libncssdk evicts its holder all the same.
# requires: user-namespaces cc corosync ip nft
quorate export sdk
cc -w standby.c -Isdk/include -Lsdk/lib -Wl,-rpath,"$PWD/sdk/lib" -lncssdk -o standby
TOTEM='transport: udpu;token: 1000;token_coefficient: 0' corosync_conf 1 2 3 > corosync.conf

# holds STEPS: node 1 has the lock during the steps. Eviction is overdue after about seven seconds.
holds() {
    cat > s.toml << END
cluster.config = "corosync.conf"
step = [{ check = "quorate status --locks | grep 'holder: node 1'", within = "1m" }, $1]
expect.violations = "any"
program = [{ name = "holder", nodes = [1], command = "./standby 2> said; touch ended" }]
END
    quorate run --real --stop-at-end --scenario s.toml &> out || :
}

case_holder_behind_a_firewall_is_evicted() {
    echo 'table inet t { chain c { type filter hook input priority 0; udp dport 5405 drop; }; }' > rules
    holds '{ node = 1, check = "nft -f rules" }, { node = 1, check = "cp said seen; test -e ended", within = "1m" }'
    has evicted seen
}

case_idle_ring_evicts_nobody() {
    holds '{ after = "12s", node = 1, check = "test ! -e ended && touch stayed" }'
    test -e stayed
}

case_congested_ring_evicts_nobody() {
    cc -w flood.c -lcpg -o flood
    holds '{ node = 2, check = "timeout 12 ./flood; test $? = 124", within = "1m" },
        { node = 1, check = "test ! -e ended && touch stayed" }'
    test -e stayed
}
