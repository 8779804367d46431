#!/bin/bash
# The command ends no process and removes no directory that it has not made.
eventually() { timeout 60 sh -c "until $1; do sleep 0.02; done"; }

case_verdict_reaches_reader_that_is_child_of_command() {
    printf 'cluster.nodes = 3\nstep = [{ partition = [[1], [2, 3]], expect = { node = 1, quorate = true } }]\n' > bad.toml
    fails bash -c 'exec quorate run -q --scenario bad.toml 2> >(sort > sorted)'
    eventually "grep -qs 'expectation failed' sorted"
}

case_inherited_child_and_its_orphan_survive() {
    cat > others << 'END'
(until test -e began; do sleep 0.02; done; sh -c 'until test -e ended; do sleep 0.02; done; touch orphan' &) &
(until test -e ended; do sleep 0.02; done; touch child) &
exec "$@" -- sh -c 'touch began; sleep 0.5'
END
    quorate serve --detach --name "others-$$" --owner $$ > /dev/null
    for command in 'run -q --pace real' "exec --name others-$$"; do
        rm -f began ended child orphan
        read -ra words <<< "$command"
        passes sh others quorate "${words[@]}"
        touch ended
        eventually 'test -e child -a -e orphan'
    done
}

case_directories_that_only_have_names_of_clusters_stay() {
    unshare --map-root-user --mount bash -e << 'END'
mount -t tmpfs tmpfs /dev/shm
mkdir -m 700 /dev/shm/quorate-20270103-1200 /dev/shm/quorate-served-notes
mkdir /dev/shm/quorate-1-2
quorate run -q -- true
test "$(ls /dev/shm | wc -l)" = 3
END
}
