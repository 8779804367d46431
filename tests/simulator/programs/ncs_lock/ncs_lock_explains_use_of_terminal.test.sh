#!/bin/bash
quorate export sdk
cc "$SOURCE/examples/ncs_lock.c" -Isdk/include -Lsdk/lib -Wl,-rpath,"$PWD/sdk/lib" -lncssdk -o ncs_lock
quorate serve --detach --name "terminal-$$" --owner $$ --pace real > /dev/null
eval "$(quorate env --name "terminal-$$")"

# Each script runs on a terminal, and gets Ctrl-C once the file `ready` exists.
cat > writes << 'END'
./ncs_lock job sh -c 'echo written > /dev/tty; touch ready; exec sleep 600'
echo continued
END
exits 130 python3 terminal.py bash writes
has written
lacks continued

rm ready typed
cat > asks << 'END'
./ncs_lock job sh -c 'read -r answer' 2> >(head -n 1; touch ready)
END
exits 130 python3 terminal.py bash asks
has 'it cannot read from the terminal'

echo y | exits 0 ./ncs_lock job sh -c 'read -r answer'
