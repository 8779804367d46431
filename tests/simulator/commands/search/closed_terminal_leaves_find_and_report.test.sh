#!/bin/bash
build daemon 'exit(3)'
touch hold
TERM=xterm env --default-signal python3 - quorate search --seed 1 --timeout 5m --operations partition -o found.toml --junit out -- ./daemon << 'END'
import os, pty, select, sys
search, terminal = pty.fork()
if search == 0:
    os.execvp(sys.argv[1], sys.argv[1:])
while not os.path.exists("held"):
    if select.select([terminal], [], [], 0.02)[0]:
        os.read(terminal, 4096)
os.close(terminal)
assert os.waitstatus_to_exitcode(os.waitpid(search, 0)[1]) == 123
END
has '<failure'
