"""What really happened to the cluster, according to the event log of a run. Times are in seconds."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from math import inf
from typing import Any

Event = dict[str, Any]
Nodes = frozenset[int]

# With the token timeout of clusters/*.conf, a failure that has caused no new ring after this time causes none.
DETECTION = 6.0
# Before a ring forms, its nodes may exchange no messages for this time.
GATHERING = 1.5
# A call that began under one of these faults of a search stays delayed after the fault has ended.
REPLY_DELAYS = {"slow": 0.05, "very slow": 5.0}
ALL_NODES = range(1, 33)
UNITS = {"s": 1.0, "ms": 1e-3, "µs": 1e-6, "ns": 1e-9}


@dataclass
class Span:
    start: float
    end: float = inf

    def overlaps(self, other: Span) -> bool:
        return self.start <= other.end and other.start <= self.end

    def without(self, holes: Iterable[Span]) -> Iterator[Span]:
        start = self.start
        for hole in sorted(filter(self.overlaps, holes), key=lambda hole: hole.start):
            if hole.start > start:
                yield Span(start, hole.start)
            start = max(start, hole.end)
        if start < self.end:
            yield Span(start, self.end)


@dataclass(eq=False)
class Ring:
    name: str
    members: Nodes
    formed: float
    # The ring from which each member came. A node that has just started has no entry.
    origins: dict[int, Ring] = field(default_factory=dict)
    # The members on which corosync has reported whether the ring has quorum.
    reported_on: set[int] = field(default_factory=set)
    expected_votes: int = 0
    # Whether some members list a dead process in libncssdk's group until the next ring.
    has_ghost: bool = False

    def __str__(self) -> str:
        return f"ring {self.name} of {sorted(self.members)}"


@dataclass(eq=False)
class Visit:
    """The time that one node has spent in one ring."""

    ring: Ring
    span: Span
    # The lifetime of the node's corosync process.
    daemon: Span
    next: Visit | None = None
    # When corosync reported quorum (True) or no quorum (False).
    reports: list[tuple[float, bool]] = field(default_factory=list)
    # Whether only two_node has given quorum to the node, which then counts as none.
    is_doubtful: bool = False

    def quorate_since(self) -> float:
        return min((time for time, quorate in self.reports if quorate), default=inf)

    def valid_since(self) -> float:
        """Returns from when a callback may stand for this ring. A ring that broke before its report can have one."""
        return self.quorate_since() if self.reports else self.span.start

    def until(self, time: float) -> list[Visit]:
        """Returns this visit and the later visits that the same corosync process has begun by `time`."""
        path = [self]
        while (visit := path[-1].next) and visit.span.start <= time:
            path.append(visit)
        return path


def stayed(path: list[Visit]) -> Nodes:
    """Returns the nodes that went through all these rings, and through no other ring in between."""
    nodes = path[0].ring.members
    for before, after in zip(path, path[1:]):
        nodes = frozenset(node for node in nodes if after.ring.origins.get(node) is before.ring)
    return nodes


def left(path: list[Visit]) -> Nodes:
    return path[0].ring.members - stayed(path)


def joined(path: list[Visit]) -> Nodes:
    return path[-1].ring.members - stayed(path)


def sequence_number(ring_name: str) -> int:
    return int(ring_name.split(".")[1], 16)


def sort_rings(events: list[Event]) -> list[Event]:
    """Real nodes are polled in turn, so the log can list a short ring after its successor. Moves such a ring back."""
    result: list[Event] = []
    for event in events:
        position = len(result)
        if event["event"] == "ring":
            members = set(event["members"])
            for index in reversed(range(position)):
                earlier = result[index]
                if earlier["event"] == "started" and earlier["node"] in members:
                    break
                if earlier["event"] == "ring" and members.intersection(earlier["members"]):
                    if sequence_number(earlier["ring"]) < sequence_number(event["ring"]):
                        break
                    position = index
                    event = {**event, "time": earlier["time"]}
        result.insert(position, event)
    return result


class Cluster:
    def __init__(self, events: list[Event], has_two_node: bool) -> None:
        self._has_two_node = has_two_node
        self.end: float = events[-1]["time"]
        self.visits: dict[int, list[Visit]] = defaultdict(list)
        # Each report of quorum on any node, in order.
        self.quorums: list[tuple[float, Ring]] = []
        # When corosync refused or delayed a node's calls, or withheld its events.
        self.congestion: dict[int, list[Span]] = defaultdict(list)
        self.clean_leavers: set[int] = set()
        self.ghost_count = 0
        # When a node's corosync kept a dead process of its own in libncssdk's group: from when, and in which daemon.
        self._lasting_ghosts: dict[int, list[tuple[float, Span]]] = defaultdict(list)
        self._daemons: dict[int, Span] = {}
        self._current: dict[int, Visit] = {}
        self._pauses: dict[int, list[Span]] = defaultdict(list)
        self._failures: list[float] = []
        self._faults: dict[str, Span] = {}
        self._voteless_since: dict[int, float] = {}
        self._expected_votes: list[tuple[float, int]] = []
        for event in sort_rings(events):
            self._add(event, event["time"], event.get("node", 0))

    def _add(self, event: Event, time: float, node: int) -> None:
        kind = event["event"]
        if kind == "ring":
            self._form(Ring(event["ring"], frozenset(event["members"]), time))
        elif kind == "quorum" and event["members"] and node in self._current:
            # A report names only the size of its ring, and a real node's report can follow the next ring in the log.
            fitting = (visit for visit in reversed(self.visits[node]) if len(visit.ring.members) == event["members"])
            visit = next(fitting, self._current[node])
            # No Pacemaker runs, so one of two nodes continues only after `corosync-quorumtool -e 1`.
            is_doubtful = self._has_two_node and event["quorate"] and event["members"] == 1 and event["expected"] > 1
            is_quorate = event["quorate"] and not is_doubtful
            visit.is_doubtful |= is_doubtful
            visit.reports.append((time, is_quorate))
            visit.ring.reported_on.add(node)
            visit.ring.expected_votes = max(visit.ring.expected_votes, event["expected"])
            if is_quorate:
                self.quorums.append((time, visit.ring))
        elif kind == "fault" and "client" not in event:
            self._add_fault(event["text"], time, node)
        elif kind == "dead_member" and event["group"] == "quorate.ncs":
            self.ghost_count += 1
            if event["until"] == "next_ring":
                self._current[node].ring.has_ghost = True
            else:
                self._lasting_ghosts[node].append((time, self._daemons[node]))
        elif kind == "request":
            if match := re.fullmatch(r"setvotes (\d+) 0", event["request"]):
                self._voteless_since.setdefault(int(match[1]), time)
            elif match := re.fullmatch(r"setexpected (\d+)", event["request"]):
                self._expected_votes.append((time, int(match[1])))
                # The log has no new report, because corosync has had quorum all along.
                if match[1] == "1" and (lone := self._current.get(node)) and lone.is_doubtful:
                    lone.reports.append((time, True))
                    self.quorums.append((time, lone.ring))
        elif kind in ("partitioned", "reload"):
            self._failures.append(time)
        elif kind in ("started", "paused", "resumed", "leaving", "stopped", "killed"):
            self._change_daemon(kind, time, node)

    def _form(self, ring: Ring) -> None:
        for node in ring.members:
            visit = Visit(ring, Span(ring.formed), self._daemons[node])
            before = self._current.get(node)
            if before:
                before.next = visit
                before.span.end = ring.formed
                ring.origins[node] = before.ring
            self._current[node] = visit
            self.visits[node].append(visit)

    def _change_daemon(self, kind: str, time: float, node: int) -> None:
        for pause in self._pauses[node]:
            pause.end = min(pause.end, time)
        if kind == "started":
            self._daemons[node] = Span(time)
            if node in self._current:
                self._current.pop(node).span.end = time
            return
        self._failures.append(time)
        if kind == "paused":
            self._pauses[node].append(Span(time))
        elif kind != "resumed":
            self._daemons[node].end = min(self._daemons[node].end, time)
        if kind == "leaving":
            self.clean_leavers.add(node)

    def _add_fault(self, text: str, time: float, node: int) -> None:
        if match := re.fullmatch(r"flow control refuses multicasts for ([\d.]+)(\w+)", text):
            self.congestion[node].append(Span(time, time + float(match[1]) * UNITS[match[2]]))
        elif match := re.fullmatch(r"(.*?(?: on (\d+))?): switched on", text):
            span = self._faults.setdefault(match[1], Span(time))
            for affected in [int(match[2])] if match[2] else ALL_NODES:
                self.congestion[affected].append(span)
        elif match := re.fullmatch(r"(.*): switched off", text):
            if match[1] in self._faults:
                self._faults.pop(match[1]).end = time + REPLY_DELAYS.get(match[1], 0.0)
        elif not text.startswith(("the disk", "the date")):
            self._failures.append(time)

    def is_majority(self, path: list[Visit]) -> bool:
        """Whether the nodes that stayed together certainly have most of the votes. A node has at most one vote."""
        start = path[0].span.start
        end = path[-1].span.end
        votes = sum(self._voteless_since.get(node, inf) >= end for node in stayed(path))
        expected = [visit.ring.expected_votes for visit in path]
        expected += [count for time, count in self._expected_votes if start <= time <= end]
        return 2 * votes > max(expected)

    def has_ghost(self, visit: Visit) -> bool:
        """Whether libncssdk's group has had a dead process in this ring."""
        lasting = (ghost for node in visit.ring.members for ghost in self._lasting_ghosts[node])
        return visit.ring.has_ghost or any(Span(since, daemon.end).overlaps(visit.span) for since, daemon in lasting)

    def rivals(self, node: int, span: Span) -> list[tuple[float, Ring]]:
        """Returns the reports of quorum that have dropped the node during `span`."""
        reports = [(time, ring) for time, ring in self.quorums if span.start < time < span.end]
        return [(time, ring) for time, ring in reports if node not in ring.members]

    def first_split(self) -> float:
        """Returns when quorum first passed to a ring that shares no node with the last ring that had quorum."""
        pairs = zip(self.quorums, self.quorums[1:])
        return min((time for (_, old), (time, new) in pairs if not old.members & new.members), default=inf)

    def calm(self, node: int, visit: Visit) -> list[Span]:
        """Returns the parts of a visit in which corosync certainly served the node."""
        if not visit.reports:
            return []
        end = min(visit.span.end - GATHERING, visit.daemon.end, self.end)
        holes = [Span(time, time + DETECTION) for time in self._failures if time >= visit.span.start]
        holes += [pause for member in visit.ring.members for pause in self._pauses[member]]
        return list(Span(visit.reports[-1][0], end).without(holes + self.congestion[node]))
