#!/bin/bash
# On a terminal, the command of ncs_lock can read and write, and gets Ctrl-C and Ctrl-Z.
quorate export sdk
cc "$SOURCE/examples/ncs_lock.c" -Isdk/include -Lsdk/lib -Wl,-rpath,"$PWD/sdk/lib" -lncssdk -o ncs_lock
quorate serve --detach --name "terminal-$$" --owner $$ --pace real > /dev/null
eval "$(quorate env --name "terminal-$$")"

case_command_may_write_and_ctrl_c_ends_calling_script() {
    cat > writes << 'END'
./ncs_lock job sh -c 'echo written > /dev/tty; touch ready; exec sleep 600'
echo continued
END
    dies_of INT python3 terminal.py bash writes
    has written
    lacks continued
}

case_ctrl_c_ends_background_jobs_too() {
    echo './ncs_lock job sh -c "sleep 600 & timeout 1h sleep 600 & touch ready; wait"' > waits
    dies_of INT python3 terminal.py bash waits
    rm ready typed
    dies_of INT python3 terminal.py ./ncs_lock job timeout 1h sh -c 'touch ready; sleep 600'
}

case_command_has_the_terminal() {
    passes python3 terminal.py ./ncs_lock job python3 -c 'import os; assert os.tcgetpgrp(0) == os.getpgrp()'
}

is_stopped() { grep -q '^State:.T' "/proc/$1/status"; }
is_running() { ! is_stopped "$1"; }

case_ctrl_z_stops_jobs_in_other_groups_too() {
    set -m
    ./ncs_lock job timeout 1h sh -c 'echo $$ > job; exec sleep 600' &
    await test -s job
    kill -TSTP -- -$!
    await is_stopped "$(cat job)"
    kill -CONT -- -$!
    await is_running "$(cat job)"
    kill $!
    wait -f $! || test $? = 143
}
