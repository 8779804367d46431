#!/bin/bash
options=(--finds finds --steps 2 --operations partition --runs 6)
build daemon 'drop_lease()'
exits 123 search "${options[@]}" -- ./daemon
build daemon 'drop_session()'
for _ in 1 2; do
    exits 123 search "${options[@]}" -- ./daemon
    has 'still fails, but with another failure'
    test "$(count_finds)" = 2
done
has '#0 drop_lease' finds/daemon-drop-lease-*/output.txt
has '#0 drop_session' finds/daemon-drop-session-*/output.txt
