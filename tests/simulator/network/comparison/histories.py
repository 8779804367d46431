"""Draws a history from a seed: programs on three nodes, and faults of their network."""

import random
import socket
from dataclasses import dataclass, field

NODES = [1, 2, 3]
FAMILIES = [4, 6]
FLOATING = 100
ECHO, UNUSED_PORT = 7000, 7001
# A node that gets power again runs its programs within this time, also with real daemons.
BOOT = 4000


@dataclass
class History:
    """All times are milliseconds."""

    length: int
    # Whether a cut lets the nodes find each other's own addresses, as it does with an even seed.
    has_filters: bool = False
    # The node and the calls of each thread. Threads that talk to each other have one name up to a dot.
    threads: dict = field(default_factory=dict)
    # The time, operation and nodes of each change of the switch or the power.
    steps: list = field(default_factory=list)


def address(family, host):
    return f"192.0.2.{host}" if family == 4 else f"2001:db8::{host}"


def change_address(verb, family, host):
    rest = "/24 dev eth0" if family == 4 else "/64 dev eth0" + (" nodad" if verb == "replace" else "")
    return f"sh ip address {verb} {address(family, host)}{rest}"


def wildcard(family):
    return "0.0.0.0" if family == 4 else "::"


def option(level, name, value):
    return f"set {level} {name} {value}"


REUSE = option(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)


def listener(port, backlog):
    return ["at 0", "tcp 6", REUSE, f"bind :: {port}", f"listen {backlog}"]


class Author:
    """Most programs and faults concern one client, one server and one family, so that they meet."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        length = self.random.choices([30_000, 70_000, 135_000], [11, 8, 1])[0]
        self.history = History(length, has_filters=self.chance(0.4))
        self.client, self.server, self.other = self.random.sample(NODES, 3)
        self.family = self.random.choice(FAMILIES)
        self.host = self.random.choice([self.server, FLOATING])
        self.holder = self.server
        self.fault_times = []
        self.ends_of_rejection = []
        self.port = 8000

    def chance(self, probability):
        return self.random.random() < probability

    def pick(self, *choices):
        return self.random.choice(choices)

    def add(self, kind, node, calls, part=""):
        self.history.threads[f"{kind}{self.port}{part}"] = (node, calls)

    def write(self):
        self.boot()
        now = self.random.randrange(3000, 8000)
        faults = [self.cut, self.cut, self.power, self.firewall, self.firewall, self.interface]
        faults += [self.move, self.move, self.away] * (2 if self.host == FLOATING else 0)
        for _ in range(self.pick(0, 1, 1, 1, 2, 2, 3)):
            if now < self.history.length - 8000:
                self.port += 1
                self.fault_times.append(now)
                # Faults may overlap, except with a power cut.
                fault = self.random.choice(faults)
                is_overlapped = any(at + BOOT > now for at, *_ in self.history.steps)
                if fault == self.power and (is_overlapped or len(self.fault_times) > 1):
                    fault = self.cut
                if fault == self.cut and is_overlapped:
                    fault = self.firewall
                end = fault(now)
                now = (end if fault == self.power or self.chance(0.6) else now) + self.random.randrange(1500, 5000)
        self.history.steps.sort()
        programs = [self.session] * 3 + [self.redial, self.redial, self.push, self.push, self.datagrams, self.burst]
        programs += [self.farewell] * bool(self.fault_times)
        for _ in range(self.random.randrange(2, 6)):
            self.port += 1
            self.random.choice(programs)()
        return self.history

    def boot(self):
        settings = {}
        for name, probability, values in [
            ("ipv4/tcp_retries2", 0.4, [2, 3, 4, 5]),
            ("ipv4/tcp_orphan_retries", 0.35, [2, 3, 4]),
            ("ipv4/tcp_syn_retries", 0.2, [1, 2, 3]),
            ("ipv4/tcp_fin_timeout", 0.2, [5, 10]),
            ("ipv4/tcp_keepalive_time", 0.1, [3, 6]),
            ("ipv4/tcp_keepalive_intvl", 0.1, [1, 2]),
            (f"ipv{self.family}/neigh/eth0/base_reachable_time_ms", 0.3, [4000, 10_000]),
            (f"ipv{self.family}/neigh/eth0/delay_first_probe_time", 0.1, [2]),
            ("ipv4/tcp_slow_start_after_idle", 0.1, [0]),
            ("ipv4/tcp_rmem", 0.05, ["4096 87380 16777216"]),
            ("core/somaxconn", 0.1, [1024]),
        ]:
            if self.chance(probability):
                settings[name] = self.random.choice(values)
        calls = [f"sh echo {value} > /proc/sys/net/{name}" for name, value in settings.items()]
        jumbo = self.pick(NODES, NODES, [self.client], [self.server]) if self.chance(0.2) else []
        for node in NODES:
            self.add("boot", node, calls + ["sh ip link set eth0 mtu 9000"] * (node in jumbo), f".{node}")
            self.add("server", node, [*listener(ECHO, 128), "serve"], f".{node}")
            self.add("server", node, ["at 0", "udp 6", f"bind :: {ECHO}", "serve_datagrams"], f".{node}u")
        if self.host == FLOATING:
            self.administer(self.server, 300, *self.take(announces=self.chance(0.5)))

    def administer(self, node, at, *calls):
        self.add("admin", node, [f"at {at}", *calls], f".{len(self.history.threads)}")

    def take(self, announces):
        announcement = [f"announce {address(self.family, FLOATING)}"] * announces
        return [change_address("replace", self.family, FLOATING), *announcement]

    def duration(self):
        longest = self.pick(3000, 3000, 10_000, 25_000, self.history.length)
        return self.random.randrange(longest // 4, longest)

    # Each fault returns when it is over.

    def cut(self, at):
        end = at + self.duration()
        # After `cut`, the node still receives.
        operation = "partition" if self.chance(0.7) else "cut"
        self.history.steps += [(at, operation, [self.pick(self.client, self.holder)]), (end, "heal", [])]
        return end

    def power(self, at):
        node = self.pick(self.server, self.server, self.server, self.client)
        end = at + 1000 + self.duration()
        self.history.steps += [(at, "power_off", [node]), (end, "power_on", [node])]
        if node == self.holder and self.host == FLOATING and self.chance(0.8):
            self.holder = self.pick(self.other, self.other, self.client)
            self.administer(self.holder, at + self.pick(500, 2000), *self.take(announces=self.chance(0.5)))
        return end + BOOT

    def firewall(self, at):
        node, end = self.pick(self.client, self.server), at + self.duration()
        hook, table = self.pick("input", "output"), f"t{self.port}"
        family, side = "ip" if self.family == 4 else "ip6", "saddr" if hook == "input" else "daddr"
        peer = address(self.family, self.host if node == self.client else self.client)
        port = "dport" if (hook == "output") == (node == self.client) else "sport"
        match = self.pick(
            "meta l4proto tcp", f"{family} {side} {peer}", f"meta l4proto {{ tcp, udp }} th {port} 7000-8999"
        )
        interface = "" if self.chance(0.1) else "iifname eth0" if hook == "input" else "oifname eth0"
        action = self.pick("drop", "drop", "drop", "reject")
        self.ends_of_rejection += [end] * (action == "reject")
        chain = f"chain c {{ type filter hook {hook} priority 0; {interface} {match} {action}; }}"
        self.administer(node, at, f"sh nft 'table inet {table} {{ {chain}; }}'")
        self.administer(node, end, f"sh nft delete table inet {table}")
        return end

    def interface(self, at):
        node, end = self.pick(self.client, self.server), at + self.random.randrange(600, 1400)
        self.administer(node, at, "sh ip link set eth0 down")
        # An interface loses its IPv6 addresses when it goes down.
        self.administer(node, end, "sh ip link set eth0 up", change_address("replace", 6, node))
        return end

    def away(self, at):
        end = at + self.duration()
        self.administer(self.holder, at, change_address("delete", self.family, FLOATING))
        self.administer(self.holder, end, *self.take(announces=self.chance(0.5)))
        return end

    def move(self, at):
        end = at + self.pick(400, 1000, 4000)
        self.administer(self.holder, at, change_address("delete", self.family, FLOATING))
        self.holder = self.random.choice([node for node in [*NODES, self.other] if node != self.holder])
        self.administer(self.holder, end, *self.take(announces=self.chance(0.4)))
        return end

    def times(self, count):
        """Returns times that are mostly soon after a fault begins, and never close to a change."""
        changes = [at for at, *_ in self.history.steps]
        changes += [int(calls[0].split()[1]) for name, (_, calls) in self.history.threads.items() if "admin" in name]
        boots = [at for at, operation, _ in self.history.steps if operation == "power_on"]
        # On a bridge only the second SYN is rejected, so the rule must outlast that; see `with_latency`.
        spans = [(it, it + BOOT) for it in boots] + [(it - 1300, it) for it in self.ends_of_rejection]
        times = []
        while len(times) < count:
            at = self.random.randrange(1000, self.history.length - 3000)
            if self.fault_times and self.chance(0.5):
                at = self.random.choice(self.fault_times) + self.random.randrange(300, 2000)
            if all(abs(at - it) > 280 for it in changes) and not any(first < at < last for first, last in spans):
                times.append(at)
        return sorted(times)

    def beginning(self):
        return self.random.randrange(1000, 2500) if self.chance(0.7) else self.times(1)[0]

    def ends(self):
        """Returns a client's node, its family, and the address that it calls."""
        if self.chance(0.75):
            return self.client, self.family, address(self.family, self.host)
        family, node = self.random.choice(FAMILIES), self.random.choice(NODES)
        loopback = "127.0.0.1" if family == 4 else "::1"
        return node, family, self.pick(loopback, *(address(family, host) for host in [*NODES, 77]))

    def options(self):
        tcp, calls = socket.IPPROTO_TCP, []
        if self.chance(0.3):
            calls.append(option(tcp, socket.TCP_USER_TIMEOUT, self.pick(2000, 5000, 12_000)))
        if self.chance(0.3):
            calls.append(option(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1))
            for name in [socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT]:
                calls += [option(tcp, name, self.pick(1, 2, 3, 5))] * self.chance(0.85)
        calls += [option(tcp, socket.TCP_NODELAY, 1)] * self.chance(0.5)
        calls += [option(tcp, socket.TCP_SYNCNT, self.pick(1, 2, 4))] * self.chance(0.1)
        return calls + [f"timeout {self.pick(1500, 4500, 12_500)}"] * self.chance(0.5)

    def size(self):
        return self.pick(1, 1, 100, 1000, 5000, 30_000)

    def session(self):
        """One connection has several exchanges, and then waits for its end."""
        node, family, host = self.ends()
        calls = [f"at {self.beginning()}", f"tcp {family}", *self.options(), f"connect {host} {ECHO}"]
        size = self.pick(1, 1, 1, 1000, 300_000, 1_000_000, 2_500_000)
        calls += [f"write {size}", f"read {size}"]
        for at in self.times(self.random.randrange(1, 6)):
            size = self.size()
            calls += [f"at {at}", f"write {size}", f"read {size}"]
        self.add("session", node, calls + self.pick(["read 1"], ["shutdown", "read 1"], ["close"]))

    def redial(self):
        """A client makes a new connection for each exchange."""
        node, family, host = self.ends()
        port = UNUSED_PORT if self.chance(0.1) else ECHO
        fixed = [REUSE, f"bind {wildcard(family)} {self.port + 1000}"] * self.chance(0.3)
        options = [*self.options(), *fixed, f"timeout {self.pick(1500, 4500)}"]
        last = -10_000
        for number, at in enumerate([self.beginning(), *self.times(self.random.randrange(2, 9))]):
            if not fixed or at > last + 5000:
                calls = [f"at {at}", f"tcp {family}", *options, f"connect {host} {port}", "write 1", "read 1", "close"]
                self.add("redial", node, calls, f".{number}" if fixed else f"-{number}")
                last = at

    def push(self):
        """One side writes and closes, and the other may be slow to read."""
        node, family, host = self.ends()
        server = next((it for it in NODES if host == address(family, it)), self.server)
        server = node if host in ["127.0.0.1", "::1"] else server
        writer, reader, total = [], [], 0
        if self.chance(0.25):
            reader.append(option(socket.SOL_SOCKET, socket.SO_RCVBUF, self.pick(65_536, 212_992)))
        is_large = self.chance(0.35)
        for at in self.times(self.random.randrange(1, 4)):
            size = self.pick(150_000, 1_500_000, 2_500_000) if is_large else self.size()
            writer += [f"at {at}", f"write {size}"]
            reader += [] if is_large else [f"read {size}"]
            total += size
        reader += [f"at {self.times(2)[1]}", f"read {total}"] * is_large
        writer += self.pick(["close"], ["close"], ["sleep 50", "shutdown", "read 1"], ["read 1"])
        reader += ["read 1", *self.pick([], ["close"], ["sleep 12000", "write 1", "sleep 500", "write 1"])]
        # The first write must not overtake the reader's options.
        calling, called = self.random.sample([["sleep 100", *writer], reader], 2)
        begin = [f"at {self.beginning()}", f"tcp {family}", *self.options(), f"connect {host} {self.port}"]
        self.add("push", node, begin + calling, ".client")
        self.add("push", server, [*listener(self.port, 5), "accept", *self.options(), *called], ".server")

    def farewell(self):
        """A client writes and closes just after the first fault has begun."""
        calls = ["at 1500", f"tcp {self.family}", f"connect {address(self.family, self.host)} {self.port}"]
        self.add("farewell", self.client, [*calls, f"at {self.fault_times[0] + 300}", "write 100", "close"], ".client")
        self.add("farewell", self.server, [*listener(self.port, 5), "accept", "read 100", "read 1"], ".server")

    def datagrams(self):
        node, family, host = self.ends()
        port = UNUSED_PORT if self.chance(0.1) else ECHO
        level, name = (socket.IPPROTO_IP, 11) if family == 4 else (socket.IPPROTO_IPV6, 25)
        receives_errors = [option(level, name, 1)] * self.chance(0.3)
        for number, at in enumerate([self.beginning(), *self.times(self.random.randrange(2, 7))]):
            calls = [f"at {at}", f"udp {family}", *receives_errors, f"timeout {self.pick(1500, 4500)}"]
            exchanges = [f"send {self.pick(1, 1000, 5000)}", "receive"] * self.pick(1, 1, 1, 1, 8)
            calls += [f"connect {host} {port}", *exchanges, "close"]
            self.add("datagram", node, calls, f"-{number}")

    def burst(self):
        """More clients call than the backlog holds, before the server accepts."""
        family, at = self.random.choice(FAMILIES), self.beginning()
        node = self.pick(self.server, self.client)
        host = address(family, self.server)
        self.add(
            "burst", self.server, [*listener(self.port, 1), f"at {at + self.pick(1700, 2700)}", "serve"], ".server"
        )
        for number in range(4):
            calls = [f"at {at + number * 120}", f"tcp {family}", "timeout 12500", f"connect {host} {self.port}"]
            self.add("burst", node, [*calls, "write 1", "read 1", "close"], f".{number}")


def draw(seed):
    return Author(seed).write()
