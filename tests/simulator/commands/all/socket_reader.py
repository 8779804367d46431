"""usage: socket_reader.py COMMAND...

Gives a command a socket as its standard output, reads one line, and closes the socket. Exits with
the command's status.
"""

import socket
import subprocess
import sys

ours, theirs = socket.socketpair()
with ours, theirs, ours.makefile() as lines:
    process = subprocess.Popen(sys.argv[1:], stdout=theirs)
    print(lines.readline(), end="")
sys.exit(process.wait())
