#!/bin/bash
build daemon
cat > s.toml << 'END'
cluster.nodes = 3
[[step]]
kill = 3
expect = [{ node = 1, members = [2, 1], callbacks = [{ event = "quorum", members = [2, 1] }] }]
END
passes quorate run --scenario s.toml --stop-at-end -- ./daemon
sed -i 's/2, 1/3, 1/g' s.toml
fails quorate run --scenario s.toml --stop-at-end -- ./daemon
