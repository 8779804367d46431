#!/bin/bash
for row in '134 kill -ABRT $$' '0 exit 1'; do
    echo "trap '${row#* }' TERM; quorate status; while :; do sleep 1; done" > service
    printf 'cluster.nodes = 3\nprogram = [{ command = ["sh", "service"], nodes = [1] }]\nexpect.allow = ["no-connection"]\n' > service.toml
    exits "${row%% *}" quorate run -q --scenario service.toml -- sleep 30
done
