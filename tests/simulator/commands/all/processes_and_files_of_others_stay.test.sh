#!/bin/bash
printf 'cluster.nodes = 3\nstep = [{ partition = [[1], [2, 3]], expect = { node = 1, quorate = true } }]\n' > bad.toml
eventually() { timeout 60 sh -c "until $1; do sleep 0.02; done"; }

# The verdict reaches a reader that is a child of the command.
exits 123 bash -c 'exec quorate run -q --scenario bad.toml 2> >(sort > sorted)'
eventually "grep -qs 'expectation failed' sorted"

# So does an inherited child survive, and its orphan, which appears during the run.
cat > others << 'END'
(until test -e began; do sleep 0.02; done; sh -c 'until test -e ended; do sleep 0.02; done; touch orphan' &) &
(until test -e ended; do sleep 0.02; done; touch child) &
exec "$@" -- sh -c 'touch began; sleep 0.5'
END
quorate serve --detach --name "others-$$" --owner $$ > /dev/null
for command in 'run -q --pace real' "exec --name others-$$"; do
    rm -f began ended child orphan
    read -ra words <<< "$command"
    exits 0 sh others quorate "${words[@]}"
    touch ended
    eventually 'test -e child -a -e orphan'
done

# These directories only have the names of clusters.
unshare --map-root-user --mount bash -e << 'END'
mount -t tmpfs tmpfs /dev/shm
mkdir -m 700 /dev/shm/quorate-20270103-1200 /dev/shm/quorate-served-notes
mkdir /dev/shm/quorate-1-2
quorate run -q -- true
test "$(ls /dev/shm | wc -l)" = 3
END
