"""Tells which node has the floating addresses: peer.py serve, or peer.py NODE|nobody."""

import os
import socket
import sys

PORT = 7000


def holder(address):
    try:
        with socket.create_connection((address, PORT), timeout=0.5) as connection:
            return connection.recv(16).decode()
    except OSError:
        return "nobody"


if sys.argv[1] == "serve":
    server = socket.create_server(("", PORT), family=socket.AF_INET6, dualstack_ipv6=True)
    while True:
        with server.accept()[0] as client:
            client.send(os.environ["QUORATE_NODE"].encode())

holders = {holder(address) for address in ("203.0.113.100", "2001:db8:1::100")}
sys.exit(None if holders == {sys.argv[1]} else f"the holders are {holders}")
