#!/bin/bash
quorate export sdk
cc "$SOURCE/examples/ncs_lock.c" -Isdk/include -Lsdk/lib -Wl,-rpath,"$PWD/sdk/lib" -lncssdk -o ncs_lock
quorate serve --detach --name "terminal-$$" --owner $$ --pace real > /dev/null
eval "$(quorate env --name "terminal-$$")"

# typing KEYS SCRIPT: runs a script on a terminal, and types the keys once the file `ready` exists.
typing() {
    rm -f ready typed
    echo "$2" > script
    KEYS=$1 python3 terminal.py bash script
}
cat > ask <<'EOF'
stty -echo < /dev/tty; touch ready; read -r answer < /dev/tty; stty echo < /dev/tty; echo "answer $answer"
EOF

# The script can use the terminal again afterwards.
exits 0 typing $'one\ntwo\n' './ncs_lock job sh ask; sh ask'
has 'answer one'
has 'answer two'

exits 0 typing $'\032one\n' './ncs_lock job sh ask'
has 'answer one'

for command in 'sh ask' 'sh -c "touch ready; exec sleep 600"'; do
    exits 130 typing $'\003' "./ncs_lock job $command; echo continued"
    lacks continued
done

# shellcheck disable=SC2016 # The script expands it.
exits 143 typing '' 'set -m; ./ncs_lock job sh ask 2> errors & until test -s errors; do sleep 0.1; done; kill $!; wait $!'
has 'run it in the foreground' errors
