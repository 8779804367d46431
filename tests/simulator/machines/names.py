"""Prints the host name and its address, if it can listen there and all ways to look it up agree."""

import os
import socket
import subprocess
import time

name = socket.gethostname()
address = socket.gethostbyname(name)
assert os.uname().nodename == name
assert socket.gethostbyname_ex(name.upper()) == (name, [], [address])
assert socket.getaddrinfo(name, 80, flags=socket.AI_CANONNAME)[0][3:] == (name, (address, 80))
assert socket.getfqdn() == name
assert socket.getnameinfo((address, 80), socket.NI_NUMERICSERV) == (name, "80")
assert subprocess.check_output(["getent", "hosts", name], text=True).split() == [address, name]
port = int(os.environ["PORT"])
with socket.create_server((name, port)), socket.socket(type=socket.SOCK_DGRAM) as datagrams:
    datagrams.bind((name, port))
    time.sleep(float(os.environ.get("STAY", "0")))
    for peer in os.environ.get("PEERS", name).split():
        socket.create_connection((peer, port)).close()
        datagrams.sendto(b"x", (peer, port))
    assert datagrams.recv(1) == b"x"
    print(name, address, flush=True)
    time.sleep(float(os.environ.get("STAY", "0")))
