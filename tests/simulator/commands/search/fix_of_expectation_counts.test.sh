#!/bin/bash
build daemon
cat > s.toml << 'END'
cluster.nodes = 2
main.command = ["./daemon"]
step = [{ kill = 2, expect = { node = 1, quorate = true } }]
END
exits 123 search --scenario s.toml --finds finds
sed -i 's/kill = 2/leave = 2/; s/true/false/' s.toml
exits 0 search --scenario s.toml --finds finds --runs 0
exits 123 search --finds finds --runs 0 -- ./daemon

rm -r finds
echo 'expect.received_exactly = []' >> s.toml
exits 123 search --scenario s.toml --finds finds
sed -i 's/received_exactly.*/received = [{ event = "quorum" }]/' s.toml
exits 0 search --scenario s.toml --finds finds --runs 0
has 'with the present [expect]'
