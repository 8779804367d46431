#!/bin/bash
# requires: user-namespaces corosync ip corosync-cfgtool
# shellcheck disable=SC2016 # The commands are expanded on the nodes.
{
    printf 'totem {\nversion: 2\ncluster_name: c\n}\nquorum {\nprovider: corosync_votequorum\n}\nnodelist {\n'
    for n in 1 2 3; do
        printf 'node {\nnodeid: %s\nname: n%s\nring0_addr: 192.0.2.%s\nring1_addr: 198.51.100.%s\n}\n' $n $n $n $n
    done
    echo '}'
} > links.conf
cat > links.py <<'END'
import json, sys
for node in json.load(sys.stdin)["nodes"]:
    for link in node["links"]:
        state = " connected" * link["connected"]
        print(f"LINK: {link['number']} udp ({link['source']}->{link['destination']}) enabled{state}")
END
cat > compare <<'END'
# Waits until the tool shows this number of connected links, and compares all links.
links() { corosync-cfgtool -n | grep -o 'LINK.* enabled\( connected\)\?'; }
until test "$(links | grep -c connected)" = "$1"; do sleep 0.2; done
links > "tool-$1"
quorate status --json | python3 links.py | diff "tool-$1" -
END
for daemons in --pace=idle --real; do
    exits 0 quorate run -q $daemons --timeout 5m --config links.conf --other-machine -- sh -ec '
        sh -e compare 4
        quorate ctl do "link_down = { node = 2, link = 1 }"
        sh -e compare 3
        quorate status'
    test "$(wc -l < tool-3)" = 4
    has 'n2 [link 1 down]'
    lacks 'n3 [link'
done

# Node 3 has been down since node 1 started, and is then removed from the file.
sed 's/^nodeid: 3/&\nquorum_votes: 0/' links.conf > absent.conf
sed -z 's/node {\nnodeid: 3[^}]*}\n//' links.conf > removed.conf
for daemons in --pace=idle --real; do
    exits 0 quorate run -q $daemons --timeout 5m --config absent.conf --other-machine -- sh -ec '
        quorate ctl kill 3 1
        quorate ctl up 1
        until quorate status; do sleep 0.2; done
        test "$(corosync-cfgtool -s | grep -c "3:.*disconnected")" = 2'
    grep -qE '3 +dead +0 +n3 \[link 0 down\] \[link 1 down\]' out
done
exits 0 quorate run -q --real --timeout 5m --config links.conf --other-machine -- sh -ec '
    quorate ctl leave 3
    quorate ctl wait
    quorate ctl reload removed.conf
    quorate ctl wait
    complaints() { grep -c "Unable to find host 3" "$QUORATE_NODE_DIR/corosync.log" || :; }
    before=$(complaints)
    quorate status
    sleep 1
    test "$(complaints)" = "$before"'
grep -E '^ +3 +dead' out

# With udpu, corosync knows only the peer's address.
sed '/ring1/d; s/^version: 2/&\ntransport: udpu/' links.conf > udpu.conf
for daemons in --pace=idle --real; do
    exits 0 quorate run -q $daemons --config udpu.conf --other-machine -- sh -c 'quorate status --json | python3 links.py'
    has '(None->192.0.2.3) enabled connected'
done

# A corosync that cannot tell does not fail the command.
printf 'cluster.nodes = 3\nfault = [{ service = "cfg", error = "CS_ERR_NOT_SUPPORTED" }]\n' > old.toml
exits 0 quorate run -q --scenario old.toml -- quorate status --json
test "$(grep -o '"links": *null' out | wc -l)" = 3
