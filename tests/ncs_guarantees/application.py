"""What the processes of locks.c have seen, according to their output in the event log."""

from __future__ import annotations

from dataclasses import dataclass, field
from math import inf

from cluster import Event, Span, Visit
from electorate import Nodes


@dataclass
class Callback:
    time: float
    epoch: int
    members: Nodes
    failed: Nodes
    master: Nodes
    # A callback does not name its ring. These are the visits that it can stand for, oldest first.
    visits: list[Visit] = field(default_factory=list)

    def __str__(self) -> str:
        return f"epoch {self.epoch} (members {sorted(self.members)}, master {sorted(self.master)})"


@dataclass
class Call:
    function: str
    key: str
    span: Span
    result: str = ""
    has_spun: bool = False


@dataclass(eq=False)
class Registration:
    """Everything from one call of NCS_Register, which may fail, to NCS_Deregister or the end of the process."""

    node: int
    program: str
    span: Span
    # When the process was stopped by SIGSTOP.
    stops: list[Span]
    # When the process called NCS_Deregister, or received a signal that ends it.
    quit: float = inf
    evicted: float = inf
    calls: list[Call] = field(default_factory=list)
    # The callback of the eviction is not among these.
    callbacks: list[Callback] = field(default_factory=list)
    queries: list[Callback] = field(default_factory=list)

    def __str__(self) -> str:
        return f"the {self.program} on node {self.node}"

    def active(self) -> Span:
        """Returns the time in which the process believes that it is registered."""
        return Span(self.callbacks[0].time if self.callbacks else inf, min(self.quit, self.evicted))

    def last_callback(self, time: float) -> Callback:
        return next((callback for callback in reversed(self.callbacks) if callback.time <= time), self.callbacks[0])

    def requests(self) -> list[tuple[Call, Span]]:
        """Returns each request for a lock that was not refused, with the time of the NCS_UnLock that follows it."""
        requests = []
        for index, call in enumerate(self.calls):
            if call.result == "timed-out":
                requests.append((call, call.span))
            elif call.function in ("NCS_Lock", "NCS_TryLock", "ncs_timed_lock") and call.result != "held":
                unlocks = (later.span for later in self.calls[index + 1 :] if later.key == call.key)
                requests.append((call, next(unlocks, Span(inf))))
        return requests


def parse_callback(time: float, words: list[str]) -> Callback:
    values = {name: int(value, 0) for name, value in (word.split("=") for word in words)}

    def nodes(name: str) -> Nodes:
        mask = values.get(name, 0)
        return frozenset(bit + 1 for bit in range(mask.bit_length()) if mask >> bit & 1)

    return Callback(time, values["epoch"], nodes("members"), nodes("failed"), nodes("master"))


class Process:
    def __init__(self, node: int, program: str) -> None:
        self.node = node
        self.program = program
        self.library = ""
        self.stops: list[Span] = []
        self.registrations: list[Registration] = []
        # The runs of `quorate status --locks`, which have neither calls nor callbacks.
        self.looks: list[Registration] = []

    def add_line(self, time: float, line: str) -> None:
        kind, *words = line.split(" ")
        if kind == "library":
            self.library = " ".join(words)
        elif kind == "looks":
            self.looks.append(Registration(self.node, self.program, Span(time), self.stops))
        elif kind == "signals":
            self.add_signal(time, words[0])
        elif kind == "looked":
            self.end(time)
        elif words[:1] == ["NCS_Register"]:
            self.registrations.append(Registration(self.node, self.program, Span(time), self.stops))
        if not self.registrations:
            return
        registration = self.registrations[-1]
        if kind == "call":
            registration.calls.append(Call(words[0], "".join(words[1:]), Span(time)))
            if words[0] == "NCS_Deregister":
                self.quit(time)
        elif kind == "return":
            call = registration.calls[-1]
            call.span.end = time
            call.result = words[0]
            if call.function == "NCS_Deregister" or registration.calls[0].result != "success":
                self.end(time)
        elif kind == "exiting":
            self.end(time)
        elif kind == "spun":
            registration.calls[-1].has_spun = True
        elif kind == "queried":
            registration.queries.append(parse_callback(time, words))
        elif kind == "callback":
            callback = parse_callback(time, words)
            if callback.members:
                registration.callbacks.append(callback)
            else:
                registration.evicted = time

    def add_signal(self, time: float, signal: str) -> None:
        if signal == "SIGSTOP":
            self.stops.append(Span(time))
        elif signal == "SIGCONT":
            for stop in self.stops:
                stop.end = min(stop.end, time)
        else:
            self.quit(time)

    def quit(self, time: float) -> None:
        for registration in self.registrations[-1:]:
            registration.quit = min(registration.quit, time)

    def end(self, time: float) -> None:
        self.quit(time)
        for registration in self.registrations[-1:] + self.looks[-1:]:
            registration.span.end = min(registration.span.end, time)


def read_processes(events: list[Event]) -> list[Process]:
    processes = []
    latest = {}
    for event in events:
        kind = event["event"]
        name = (event.get("node", 0), event.get("program", ""))
        if kind == "program_started":
            latest[name] = Process(*name)
            processes.append(latest[name])
        elif name not in latest:
            continue
        elif kind == "output":
            latest[name].add_line(event["time"], event["text"])
        elif kind == "program_signalled":
            latest[name].add_signal(event["time"], event["signal"])
        elif kind == "program_ended":
            latest[name].end(event["time"])
    return processes
