#!/bin/bash
cc "$SOURCE/examples/quorumd/leaderd.c" -lcpg -o correct
cc -DBUG "$SOURCE/examples/quorumd/leaderd.c" -lcpg -o broken
cat > s.toml << 'END'
progress_while_ended = true
progress = 'printf $QUORATE_NODE >> asked; ! flock --nonblock $QUORATE_SHARED_DIR/leader true'
eventually = 'test $(corosync-cpgtool | wc -l) = 5'
cluster.nodes = 3
program = [{ command = 'exec ./$DAEMON $QUORATE_SHARED_DIR/leader', restart_after = "1s" }]
[[step]]
signal = { node = 1, signal = "KILL" }
END
DAEMON=correct exits 0 quorate run --scenario s.toml
test "$(cat asked)" = 23
DAEMON=broken exits 123 quorate run --scenario s.toml
has progress

# Without the key, the restart hides the bug.
sed 1d s.toml > restarted.toml
DAEMON=broken exits 0 quorate run --scenario restarted.toml

# One of three programs has no quorum, so the other two return.
printf '[[step]]\nafter = "1ms"\nsignal = { node = 2, signal = "TERM" }\n' >> s.toml
rm asked
DAEMON=broken exits 0 quorate run --scenario s.toml
test "$(cat asked)" = 123
