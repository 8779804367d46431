"""Checks that SO_TIMESTAMP and SO_TIMESTAMPNS give the date at which a packet has arrived."""

import socket
import struct
import time

for option, unit in (29, 1e-6), (35, 1e-9):
    with socket.socket(type=socket.SOCK_DGRAM) as own:
        own.setsockopt(socket.SOL_SOCKET, option, 1)
        own.bind(("127.0.0.1", 0))
        time.sleep(3600)
        sent = time.time()
        own.sendto(b"ping", own.getsockname())
        _, [(_, _, stamp)], _, _ = own.recvmsg(10, 100)
        seconds, rest = struct.unpack("qq", stamp)
        assert sent - 1e-5 < seconds + rest * unit < time.time() + 1e-5, (option, seconds - sent)
