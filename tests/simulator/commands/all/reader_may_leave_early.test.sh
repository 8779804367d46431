#!/bin/bash
# requires: root setpriv corosync-quorumtool
set -o pipefail
unset PYTHONUNBUFFERED
echo 'int main() { puts("one"); usleep(200000); puts("two"); }' |
    cc -include stdio.h -include unistd.h -x c - -o status
echo "import time; print('one'); time.sleep(0.2); print('two')" > status.py

for program in ./status 'sh -c ./status;exit' 'python3 status.py'; do
    read -ra words <<< "$program"
    quorate run -q --pace real -- "${words[@]}" | grep -q one
    quorate run -q -- bash -o pipefail -c 'quorate exec -- "$@" | grep -q one' - "${words[@]}"
done
for _ in {1..10}; do
    quorate run -q -- corosync-quorumtool -s | grep -q Quorum
done

# The pipe belongs to root, so nobody could not open it again.
chmod a+rx .
setpriv --reuid 65534 --regid 65534 --clear-groups quorate run -q --pace real -- ./status | grep -q one

# Virtual time does not count against the ten seconds.
echo 'int main() { for (int i = 0; i < 4; i++) puts("line"), sleep(60); }' |
    cc -include stdio.h -include unistd.h -x c - -o slow
quorate run -q --pace idle -- bash -o pipefail -c 'quorate exec -- ./slow | grep -q line'

# The manual's idiom does not wait for a writer that never ends, so hardly any virtual time passes.
echo ready > log
# shellcheck disable=SC2016 # The inner shell expands it.
exits 0 quorate run -q --pace idle -- bash -c 'grep -q ready < <(quorate exec -- tail -f log) && echo "after $SECONDS s"'
has 'after 0 s'
