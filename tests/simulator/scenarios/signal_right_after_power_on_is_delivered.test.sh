#!/bin/bash
for signal in KILL TERM STOP; do
    cat > signal.toml <<END
eventually = ['test -e "\$QUORATE_NODE_DIR/alive"']
cluster.nodes = 3
expect.allow = ["no-connection"]

[[program]]
command = 'cd "\$QUORATE_NODE_DIR"; rm -f alive; sleep 1; touch alive; exec sleep 9999'

[[step]]
power_off = 3

[[step]]
power_on = 3

[[step]]
after = "0s"
signal = { node = 3, signal = "$signal" }
END
    passes quorate run --scenario signal.toml --log log.jsonl
    grep program_signalled log.jsonl > out
    has $signal
done
