#!/bin/bash
set -o pipefail
echo 'int main() { puts("one"); usleep(200000); puts("two"); usleep(200000); puts("three"); }' |
    cc -include stdio.h -include unistd.h -x c - -o status

# These two have a reader that leaves, and print less than 4 KiB.
exits 0 python3 socket_reader.py quorate run -q --pace real -- ./status
has one
quorate run -q --nodes 1 --log - -- ./status | head -1 > out
has '"event"'

# A long log is incomplete, and says so.
{ echo 'cluster.nodes = 3'; printf '[[step]]\nafter = "10s"\nrestart = %d\n' 1 2 3 1 2 3{,,,}{,,,}{,,,}; } > long.toml
exits 125 bash -o pipefail -c 'quorate run -q --log - --scenario long.toml | head -1'
has 'the event log is incomplete'

# An endless writer ends by SIGPIPE, after 4 KiB or after ten seconds.
exits 141 bash -o pipefail -c 'quorate run -q -- yes | head -1'
exits 141 bash -o pipefail -c 'quorate run -q --pace real -- sh -c "while echo y; do sleep 0.5; done" | head -1'

# A program that writes nothing more also learns that its reader has gone.
cat > follow.py << 'END'
import select
print("last line")
output = select.poll()
output.register(1, 0)
assert output.poll(120_000)
END
quorate run -q --pace real -- python3 follow.py | grep -q last
