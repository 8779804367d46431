#!/bin/bash
# The invariant fails only if an earlier run of it has seen the node without quorum.
cat > invariant.sh << 'END'
if quorate status --json | grep -q '"quorate": *false'; then
    touch "$QUORATE_NODE_DIR/was-alone"
else
    test ! -e "$QUORATE_NODE_DIR/was-alone"
fi
END
build daemon
exits 123 search --operations partition --invariant 'sh invariant.sh' -- ./daemon
grep -qE 'shrunk to [12] in' out
has '10 of 10 replays failed'
