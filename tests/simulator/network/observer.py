"""observer.py CASE: node 2 serves, and node 1 writes what it observes to the shared file `observed`.

Node 1 creates the file `ready` before the fault, and `waiting` before the repair. The steps answer
with the files `broken` and `repaired`.
"""

import contextlib
import errno
import hashlib
import os
import select
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
from pathlib import Path

NODE, SHARED = int(os.environ["QUORATE_NODE"]), Path(os.environ["QUORATE_SHARED_DIR"])
PORT, GROUP, FLOATING = 700, "239.1.1.1", ["192.0.2.100", "2001:db8::100"]
UNUSED = "192.0.2.77"
SEPARATE = ["10.9.0.", "2001:db8:9::"]
SO_MAX_PACING_RATE = 47
KEEPALIVE = {socket.TCP_KEEPIDLE: 2, socket.TCP_KEEPINTVL: 1, socket.TCP_KEEPCNT: 2}


def note(text):
    with (SHARED / "observed").open("a") as file:
        file.write(f"{text}\n")


def observe(label, action):
    began = time.monotonic()
    try:
        result = action()
    except OSError as error:
        result = errno.errorcode.get(error.errno, "silence")
    note(f"{label}: {result}")
    print(f"{label} took {time.monotonic() - began:.0f} s")


def await_file(name):
    while not (SHARED / name).exists():
        time.sleep(0.1)


def exchange(own, other):
    (SHARED / own).touch()
    await_file(other)


def start(action, *arguments):
    thread = threading.Thread(target=action, args=arguments, daemon=True)
    thread.start()
    return thread


def change_address(verb, address):
    prefix = ["/64", "nodad"] if ":" in address else ["/24"]
    subprocess.run(["ip", "address", verb, address + prefix[0], "dev", "eth0", *prefix[1:]], check=True)


def connect(host="n2", timeout=None, options=None, port=PORT, own_port=0):
    family, *_, address = socket.getaddrinfo(host, port)[0]
    peer = socket.socket(family)
    peer.settimeout(timeout)
    for name, value in (options or {}).items():
        peer.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, name in KEEPALIVE)
        peer.setsockopt(socket.IPPROTO_TCP, name, value)
        assert peer.getsockopt(socket.IPPROTO_TCP, name) == value
    if own_port:
        peer.bind(("", own_port))
    peer.connect(address)
    return peer


def ask(peer):
    peer.sendall(b"x")
    return peer.recv(1).decode()


def datagram(host, size=1):
    peer = socket.socket(type=socket.SOCK_DGRAM)
    peer.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
    peer.settimeout(3)
    peer.sendto(bytes(size), (host, PORT))
    return len(peer.recv(size))


def echo(peer):
    with contextlib.suppress(OSError), peer:
        while data := peer.recv(1 << 16):
            peer.sendall(data)


def serve():
    def answer():
        while True:
            data, sender = udp.recvfrom(1 << 16)
            (SHARED / f"datagram{len(data)}").touch()
            udp.sendto(data, sender)

    udp = socket.socket(type=socket.SOCK_DGRAM)
    udp.bind(("", PORT))
    udp.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton(GROUP) + bytes(4))
    start(answer)
    for address in [*FLOATING, *(network + "2" for network in SEPARATE)]:
        change_address("add", address)
    listen()
    (SHARED / "serving").touch()


def listen():
    def accept():
        while True:
            start(echo, listener.accept()[0])

    listener = socket.create_server(("", PORT), family=socket.AF_INET6, dualstack_ipv6=True, backlog=500)
    start(accept)


def take_over():
    """Node 3 gets the floating address of node 2, which loses power, and does not announce it."""
    listen()
    await_file("broken")
    change_address("add", FLOATING[0])


def addresses():
    for host in ["n2", "2001:db8::2", *FLOATING, "n3", "localhost", UNUSED]:
        observe(host, lambda host=host: ask(connect(host)))
    for host in ["n2", "192.0.2.255", GROUP]:
        observe(f"UDP to {host}", lambda host=host: datagram(host, 50_000))


def partition():
    idle, limited, plain = connect(options=KEEPALIVE), connect(options={socket.TCP_USER_TIMEOUT: 2000}), connect()
    for network in SEPARATE:
        change_address("add", network + "1")
    blocked = connect(options={socket.TCP_USER_TIMEOUT: 2000})
    exchange("ready", "broken")
    held = start(observe, "held", lambda: ask(plain))
    observers = [
        start(observe, "keepalive", lambda: idle.recv(1)),
        start(observe, "user timeout", lambda: ask(limited)),
        start(observe, "connect", lambda: connect(options={socket.TCP_SYNCNT: 1})),
        start(observe, "connect without blocking", lambda: connect(timeout=99, options={socket.TCP_SYNCNT: 1})),
        start(observe, "blocked", lambda: blocked.sendall(bytes(20_000_000))),
        *(start(observe, network, lambda host=network + "2": connect(host)) for network in SEPARATE),
        start(observe, "UDP", lambda: datagram("n2")),
    ]
    for observer in observers:
        observer.join()
    note(f"still held: {held.is_alive()}")
    exchange("waiting", "repaired")
    held.join()
    for network in SEPARATE:
        observe(f"source in {network}", lambda host=network + "2": connect(host).getsockname()[0])


def unread():
    """The server echoes until this node's buffer is full, and then reads no more."""
    observe("closed window", lambda: connect(options={socket.TCP_USER_TIMEOUT: 2000}).sendall(bytes(50_000_000)))
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.siginterrupt(signal.SIGALRM, False)
    signal.alarm(2)
    observe("short after a signal", lambda: 0 < connect().send(bytes(50_000_000)) < 50_000_000)


def link():
    exchange("ready", "broken")
    for host in ["192.0.2.2", "2001:db8::2", *FLOATING]:
        observe(host, lambda host=host: ask(connect(host, 5)))


def one_way():
    exchange("ready", "broken")
    observe("answer", lambda: datagram("n2", 7))
    note(f"arrived: {(SHARED / 'datagram7').exists()}")


def power():
    old, idle = connect(timeout=2), connect(options={**KEEPALIVE, socket.TCP_KEEPCNT: 100})
    exchange("ready", "broken")
    observe("old", lambda: ask(old))
    observe("new", lambda: connect(timeout=2))
    exchange("waiting", "repaired")
    old.settimeout(None)
    observe("old after the boot", lambda: old.recv(1))
    observe("idle after the boot", lambda: idle.recv(1))


def reboot():
    """The server still has the connection of this node's first life."""
    if (SHARED / "ready").exists():
        observe("same port after the boot", lambda: ask(connect(own_port=900)))
    else:
        with connect(own_port=900) as peer:
            ask(peer)
            exchange("ready", "never")


def moving():
    old = connect(FLOATING[0])
    exchange("ready", "broken")
    observe("at once", lambda: connect(FLOATING[0], 5))
    observe("old", lambda: ask(old))
    observe("later", lambda: ask(connect(FLOATING[0])))


def arriving():
    listen()
    old = {host: connect(host) for host in FLOATING}
    exchange("ready", "broken")
    callers = [start(observe, f"old {host}", lambda peer=peer: ask(peer)) for host, peer in old.items()]
    callers += [start(observe, f"new {host}", lambda host=host: ask(connect(host))) for host in [*FLOATING, UNUSED]]
    time.sleep(0.5)
    for host in [*FLOATING, UNUSED]:
        change_address("add", host)
    for caller in callers:
        caller.join()


def delays():
    corked, more, paced = connect(timeout=2), connect(timeout=2), connect(timeout=30)
    corked.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
    observe("corked", lambda: ask(corked))
    more.send(b"x", socket.MSG_MORE)
    observe("more", lambda: more.recv(1).decode())
    paced.setsockopt(socket.SOL_SOCKET, SO_MAX_PACING_RATE, 100_000)
    paced.sendall(bytes(200_000))
    observe("paced", lambda: len(paced.makefile("rb").read(200_000)))
    listener = socket.create_server(("", PORT))
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_DEFER_ACCEPT, 1)
    listener.settimeout(10)
    with connect("n1"):
        observe("deferred", lambda: listener.accept()[1][0])


def lingering():
    peer = connect()
    peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 20))
    exchange("ready", "broken")
    peer.send(b"x")
    observe("close", peer.close)


def shared_linger():
    """Closing one of two descriptors does not wait."""
    peer = connect()
    peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 1))
    exchange("ready", "broken")
    peer.send(b"x")
    peer.dup().close()
    time.sleep(2)
    exchange("waiting", "repaired")
    observe("answer", lambda: peer.recv(1).decode())


def serve_slowly():
    listener = socket.create_server(("", PORT), backlog=2)
    (SHARED / "listening").touch()
    while True:
        with listener.accept()[0] as peer:
            time.sleep(0.01)
            peer.sendall(peer.recv(20, socket.MSG_WAITALL))


def burst():
    """More clients than the backlog holds connect at one moment, and each sends two segments."""

    def call(peer):
        peer.setblocking(True)
        peer.sendall(b"0123456789")
        peer.sendall(b"abcdefghij")
        observe("echo", lambda: peer.recv(20, socket.MSG_WAITALL).decode())

    await_file("listening")
    peers = [socket.socket() for _ in range(6)]
    for peer in peers:
        peer.setblocking(False)
        peer.connect_ex(("192.0.2.3", PORT))
    for caller in [start(call, peer) for peer in peers]:
        caller.join()


def time_wait():
    exchange("ready", "broken")
    connect(own_port=900).close()
    for label in ["after 50 s", "after 100 s"]:
        time.sleep(50)
        observe(label, lambda: ask(connect(own_port=900)))


def latency():
    peer, began = connect(), time.monotonic()
    ask(peer)
    note(f"{(time.monotonic() - began) * 1e6:.0f}")


def last_words():
    """Each datagram is recorded as soon as it is sent."""
    peer = socket.socket(type=socket.SOCK_DGRAM)
    peer.setblocking(False)
    (SHARED / "ready").touch()
    for size in range(1, 50_000):
        peer.sendto(bytes(size), ("192.0.2.2", PORT))
        (SHARED / f"sent{size}").touch()
        time.sleep(0.00002)


def defaults():
    plain = connect()
    exchange("ready", "broken")
    observe("connect", connect)
    observe("data", lambda: ask(plain))


def stream():
    """The log shows each port and time, and the server echoes while one call sends it all."""
    peers = [connect() for _ in range(300)]
    for peer in peers:
        peer.sendall(bytes(1 << 15))
    note(f"echoed: {sum(len(peer.recv(1 << 15, socket.MSG_WAITALL)) for peer in peers)}")
    data = bytes(range(251)) * 40_000
    for peer in peers[-1], connect("2001:db8::2"):
        start(peer.sendall, data)
        rest, digest, before = len(data), hashlib.sha256(), received_frames()
        while rest:
            digest.update(part := peer.recv(1 << 20))
            rest -= len(part)
            print(peer.getsockname()[1], len(part))
        is_joined = received_frames() - before < len(data) / 1500 / 4
        note(f"{peer.family.name}: equal: {digest.digest() == hashlib.sha256(data).digest()}, joined: {is_joined}")


def received_frames():
    return int(Path("/proc/net/dev").read_text().split("eth0:")[1].split()[1])


def firewall(kind, hook, rule):
    script = f"table ip t {{ chain {hook} {{ type {kind} hook {hook} priority 0; {rule}; }}; }}"
    subprocess.run(["nft", script], check=True)


def echoed(host, size, count):
    peer = connect(host, 60, {socket.TCP_NODELAY: 1})
    for _ in range(count):
        peer.sendall(bytes(size), socket.MSG_EOR)
    return len(peer.makefile("rb").read(size * count))


def filtered():
    firewall("filter", "input", "meta length gt 1500 drop")
    observe("echoed", lambda: echoed("n2", 10_000, 1))


def forward():
    """Node 3 passes connections on to node 2, as a load balancer does."""
    Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
    firewall("nat", "prerouting", f"tcp dport {PORT} dnat to 192.0.2.2")
    firewall("nat", "postrouting", f"tcp dport {PORT} masquerade")
    (SHARED / "forwarding").touch()


def forwarded():
    await_file("forwarding")
    observe("echoed", lambda: echoed("n3", 10, 500))


def set_mtu(size):
    subprocess.run(["ip", "link", "set", "eth0", "mtu", str(size)], check=True)


def serve_roomily():
    large, waiting = socket.create_server(("", PORT)), socket.create_server(("", PORT + 1))
    large.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
    (SHARED / "size").write_text(str(large.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF)))
    (SHARED / "size").rename(SHARED / "listening")
    with waiting.accept()[0] as peer:
        peer.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, 700_000)
        select.select([peer], [], [])
        peer.sendall(str(len(peer.recv(700_000, socket.MSG_WAITALL))).encode())
        time.sleep(1e6)


def roomy():
    await_file("listening")
    # The machine's rmem_max may have limited the buffer.
    size = int((SHARED / "listening").read_text()) // 4
    observe("large buffer", lambda: connect("n3", 5).sendall(bytes(size)))
    peer = connect("n3", 5, port=PORT + 1)
    peer.sendall(bytes(700_000))
    observe("threshold", lambda: peer.recv(10).decode())


def jumbo():
    set_mtu(9000)
    observe("echoed", lambda: echoed("n2", 500_000, 1))
    observe("UDP", lambda: datagram("n2", 8000))


def dead():
    for family in ["ipv4", "ipv6"]:
        for name, value in {"base_reachable_time_ms": 1000, "delay_first_probe_time": 1}.items():
            Path(f"/proc/sys/net/{family}/neigh/eth0/{name}").write_text(str(value))
    subprocess.run(["ip", "neighbour", "flush", "dev", "eth0"], check=True)
    exchange("ready", "broken")
    time.sleep(7)
    for caller in [start(observe, host, lambda host=host: connect(host, 5)) for host in ["n2", "2001:db8::2"]]:
        caller.join()


def send_timeout():
    peer = socket.socket()
    peer.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, struct.pack("ll", 2, 0))
    exchange("ready", "broken")
    observe("connect", lambda: peer.connect(("192.0.2.2", PORT)))
    other = socket.socket()
    threading.Timer(0.5, other.shutdown, [socket.SHUT_RDWR]).start()
    observe("shut down", lambda: other.connect(("192.0.2.2", PORT)))


def flushing():
    ask(connect(FLOATING[0]))
    exchange("ready", "broken")
    observe("at once", lambda: connect(FLOATING[0], 1))
    subprocess.run(["ip", "neighbour", "flush", "dev", "eth0"], check=True)
    observe("after the flush", lambda: ask(connect(FLOATING[0], 1)))


def dropped_syn():
    for verdict in ["drop", "reject"]:
        firewall("filter", "output", f"tcp dport {PORT} {verdict}")
        removal = threading.Timer(2.5, subprocess.run, [["nft", "flush", "ruleset"]])
        removal.start()
        observe(verdict, lambda: ask(connect("192.0.2.2")))
        removal.join()


def passing():
    listen()
    ask(connect(FLOATING[0]))
    exchange("ready", "broken")
    threading.Timer(0.5, change_address, ["add", FLOATING[0]]).start()
    peer = connect(FLOATING[0], 20, {socket.TCP_USER_TIMEOUT: 5000})
    observe("arrived", lambda: ask(peer))
    change_address("delete", FLOATING[0])
    observe("left", lambda: ask(peer))


def refusals():
    def count(host):
        peer = socket.socket(type=socket.SOCK_DGRAM)
        peer.connect((host, PORT + 1))
        for number in range(10):
            peer.send(b"x")
            if not select.select([peer], [], [], 0.5)[0]:
                return number
            assert peer.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == errno.ECONNREFUSED
        return "all"

    # A real node has refused corosync's packets while that started.
    time.sleep(7)
    for host in ["192.0.2.2", "192.0.2.3"]:
        observe(host, lambda host=host: count(host))


def small_segments():
    await_file("listening")
    peer = socket.socket()
    peer.settimeout(5)
    peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
    peer.connect(("n3", PORT))
    observe("unread", lambda: peer.sendall(bytes(450_000)))


if NODE == 3 and sys.argv[1] == "refusals":
    Path("/proc/sys/net/ipv4/icmp_ratemask").write_text("0")
if NODE == 3 and sys.argv[1] == "small_segments":
    never_accepting = socket.create_server(("", PORT))
    (SHARED / "listening").touch()
if NODE == 2 and sys.argv[1] == "jumbo":
    set_mtu(9000)
if NODE == 2:
    serve()
if NODE == 3 and sys.argv[1] in ["moving", "flushing"]:
    take_over()
if NODE == 3 and sys.argv[1] == "roomy":
    serve_roomily()
if NODE == 3 and sys.argv[1] == "burst":
    serve_slowly()
if NODE == 3 and sys.argv[1] == "forwarded":
    forward()
if NODE == 1:
    await_file("serving")
    globals()[sys.argv[1]]()
    for name in ["ready", "waiting", "done"]:
        (SHARED / name).touch()
time.sleep(1e6)
