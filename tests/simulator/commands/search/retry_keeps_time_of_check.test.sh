#!/bin/bash
cat > timed.toml << 'END'
[cluster]
nodes = 3
[[step]]
kill = 1
[[step]]
after = "200ms"
check = "test ! -e $QUORATE_NODE_DIR/late"
END
# shellcheck disable=SC2016 # the daemon's shell expands the variable
build daemon '' 'usleep(201000); system("touch $QUORATE_NODE_DIR/late")'
exits 0 search --retry --scenario timed.toml -- ./daemon
