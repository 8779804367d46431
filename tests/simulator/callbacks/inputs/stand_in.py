"""Runs a command beside a stand-in for corosync, and says if the command connects to that."""

import socket
import subprocess
import sys
import threading

listener = socket.socket(socket.AF_UNIX)
listener.bind(b"\0votequorum".ljust(108, b"\0"))
listener.listen()


def refuse():
    with listener.accept()[0]:
        print("reached corosync", flush=True)


threading.Thread(target=refuse, daemon=True).start()
sys.exit(subprocess.call(sys.argv[1:]))
