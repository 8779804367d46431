#!/bin/bash
cat > once.sh << 'END'
mkdir "$QUORATE_NODE_DIR/started" || exit 3
exec sleep 999999
END
cat > s.toml << 'END'
eventually = "true"
cluster.nodes = 3
program = [{ command = ["sh", "-c", "exec sh once.sh"] }]
expect.allow = ["no-connection"]
END
exits 123 search --scenario s.toml --operations power_off --runs 2 --finds finds
has 'these steps fail: expected once.sh to succeed'
grep '2\. power on node . (final repair)' out
printed=$(grep -o 'node .: sh: ended with 3 at .*' out)
exits 123 quorate run --scenario finds/*/scenario.toml
test "$printed" = "$(grep -o 'node .: sh: ended with 3 at .*' out)"
