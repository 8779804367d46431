"""usage: terminal.py COMMAND...

Runs a command on a terminal, and types Ctrl-C once the file `ready` exists. Then creates the file
`typed`, and exits with the command's status.
"""

import contextlib
import os
import pty
import select
import sys
from pathlib import Path

process, terminal = pty.fork()
if process == 0:
    os.execvp(sys.argv[1], sys.argv[1:])
# Reading fails once no process has the terminal open.
with contextlib.suppress(OSError):
    while True:
        if Path("ready").exists() and not Path("typed").exists():
            os.write(terminal, b"\x03")
            Path("typed").touch()
        if select.select([terminal], [], [], 0.02)[0]:
            os.write(sys.stdout.fileno(), os.read(terminal, 4096))
status = os.waitstatus_to_exitcode(os.waitpid(process, 0)[1])
sys.exit(status if status >= 0 else 128 - status)
