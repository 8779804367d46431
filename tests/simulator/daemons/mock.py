"""A server that answers slowly, and its clients, which time out."""

import socket
import sys
import threading
import time
from pathlib import Path


def answer(listener):
    while True:
        with listener.accept()[0] as client:
            while client.recv(1):
                time.sleep(0.05)
                client.sendall(b"y")


def serve():
    unix = socket.create_server("mock", family=socket.AF_UNIX)
    tcp = socket.create_server(("127.0.0.1", 0))
    threading.Thread(target=answer, args=[unix], daemon=True).start()
    Path("port").write_text(str(tcp.getsockname()[1]))
    answer(tcp)


def ask(family, address, requests):
    with socket.socket(family) as server:
        server.settimeout(30)
        server.connect(address)
        for request in range(requests):
            time.sleep(3600 if request else 0)
            server.sendall(b"?")
            assert server.recv(1) == b"y"


if sys.argv[1] == "serve":
    serve()
elif sys.argv[1] == "unix":
    ask(socket.AF_UNIX, "mock", 1)
else:
    port = int(Path("port").read_text())
    ask(socket.AF_INET, ("127.0.0.1", port), 1 if sys.argv[1] == "tcp" else 3)
