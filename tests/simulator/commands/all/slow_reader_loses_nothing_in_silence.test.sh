#!/bin/bash
set -o pipefail
mkfifo pipe
echo 'trap "seq 40000; exit 0" TERM; touch ready; sleep 600 & wait' > farewell

# A reader that keeps reading gets all that a program prints after SIGTERM.
quorate run -q -- sh farewell > pipe &
run=$!
while read -r line; do
    ((line % 4000)) || { sleep 0.1; echo "$line"; }
done < pipe > lines &
await test -e ready
kill $run
wait $run
wait $!
grep -x 40000 lines

# The command does not wait for a reader that has stopped, and says what that costs.
exec 3<> pipe
rm ready
quorate run -q -- sh -c 'seq 18000; touch ready' > pipe 2> out &
await test -e ready
until ! kill $! 2> /dev/null; do sleep 0.5; done
status=0
wait $! || status=$?
test $status != 0
has 'bytes of standard output are lost'

exits 123 sh -c 'quorate run -q --timeout 1 -- yes > pipe'
