#!/bin/bash
# requires: corosync-quorumtool
corosync_conf 1 > one.conf
corosync_conf 1 2 > two.conf
printf '%s\n' 'cluster.config = "one.conf"' 'step = [{ reload = "two.conf" }, { up = 2 }]' > grows.toml
passes quorate run --scenario grows.toml --node 2 -- \
    sh -c 'until corosync-quorumtool -s | grep -q "Nodes: *2"; do sleep 0.1; done; echo joined'
has joined
