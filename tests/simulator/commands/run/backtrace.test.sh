#!/bin/bash
# The report of a crash has the frame at fault, however the program has crashed.
printf 'cluster.nodes = 3\nstep = [{ partition = [[1], [2, 3]] }]\n' > alone.toml

# crashes STATEMENTS SIGNAL FRAME
crashes() {
    build daemon "$1"
    dies_of "$2" quorate run --scenario alone.toml --stop-at-end -- ./daemon
    has "(SIG$2)"
    has "$3"
}

case_abort_is_placed_in_its_caller() {
    crashes 'abort()' ABRT ' on_quorum at daemon.c'
}

case_signal_that_handler_raises_again_keeps_first_place() {
    crashes 'if (signal(SIGSEGV, raise_again) == SIG_DFL) drop_lease()' SEGV '#0 drop_lease'
}

case_call_of_null_is_placed_in_its_caller() {
    crashes 'no_function()' SEGV '#0 on_quorum'
}

case_bad_return_address_leaves_frames_before_it() {
    crashes '((long *)__builtin_frame_address(0))[1] = 8; abort()' ABRT ' on_quorum at daemon.c'
}
