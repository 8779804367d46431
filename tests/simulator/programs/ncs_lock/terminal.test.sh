#!/bin/bash
# On a terminal, ncs_lock passes Ctrl-C on, and says why its command cannot read.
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

case_command_that_reads_gets_message() {
    cat > asks << 'END'
./ncs_lock job sh -c 'read -r answer' 2> >(head -n 1; touch ready)
END
    dies_of INT python3 terminal.py bash asks
    has 'it cannot read from the terminal'
}

case_command_may_read_from_pipe() {
    echo y | passes ./ncs_lock job sh -c 'read -r answer'
}
