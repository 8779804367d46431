"""Twenty clients call a server with a backlog of 5 on their own node. Prints when the last has its answer."""

import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

CLIENTS = 20
listener, together = socket.create_server(("127.0.0.1", 0), backlog=5), threading.Barrier(CLIENTS)


def serve():
    time.sleep(0.5)
    while True:
        with listener.accept()[0] as peer:
            peer.sendall(peer.recv(1))


def call(_):
    together.wait()
    with socket.create_connection(listener.getsockname(), 20) as peer:
        peer.sendall(b"x")
        return peer.recv(1)


threading.Thread(target=serve, daemon=True).start()
began = time.monotonic()
with ThreadPoolExecutor(CLIENTS) as pool:
    assert list(pool.map(call, range(CLIENTS))) == [b"x"] * CLIENTS
print(f"after a repeated SYN: {time.monotonic() - began >= 1}")
