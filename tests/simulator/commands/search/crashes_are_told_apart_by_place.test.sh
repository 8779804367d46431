#!/bin/bash
build daemon 'drop_lease()' 'drop_session()'
exits 123 search --finds finds --runs 16 --steps 2 --operations restart,partition -- ./daemon
test "$(count_finds)" = 2
for file in scenario.toml output.txt timeline.html; do
    has '#0 drop_lease at daemon.c:11' finds/daemon-drop-lease-*/$file
    has '#1 main at daemon.c' finds/daemon-drop-session-*/$file
done

cp finds/daemon-drop-lease-*/scenario.toml lease.toml
# crashes STATEMENTS SIGNAL FRAME
crashes() {
    build daemon "$1"
    exits 123 quorate run --scenario lease.toml
    has "($2)"
    has "$3"
}
crashes 'abort()' SIGABRT ' on_quorum at daemon.c'
crashes 'if (signal(SIGSEGV, raise_again) == SIG_DFL) drop_lease()' SIGSEGV '#0 drop_lease'
crashes 'no_function()' SIGSEGV '#0 on_quorum'
# The unwinder cannot follow this return address.
crashes '((long *)__builtin_frame_address(0))[1] = 8; abort()' SIGABRT ' on_quorum at daemon.c'

rm -r finds
build daemon 'die()' 'die()'
exits 123 search --finds finds --runs 16 --steps 2 --operations restart,partition -- ./daemon
test "$(count_finds)" = 2
