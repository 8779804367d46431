"""What really happened to the cluster, according to the event log of a run. Times are in seconds."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from itertools import combinations
from math import inf
from typing import Any

from electorate import Electorate, Nodes

Event = dict[str, Any]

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
    # The electorates that the node has had in this ring. A reload adds one.
    electorates: list[Electorate] = field(default_factory=list)
    # Corosync's last report on this ring.
    last_report: Event | None = None
    # When the ring began to count (True), and when it had no quorum or did not count (False).
    reports: list[tuple[float, bool]] = field(default_factory=list)
    # Whether only two_node has given quorum to the node, which then counts as none.
    is_doubtful: bool = False
    # Whether the ring may count or not, as with an override from an earlier ring, whose end the log does not show.
    is_open: bool = False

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
    def __init__(self, events: list[Event], files: list[tuple[float, Electorate]]) -> None:
        """`files` says from when each corosync.conf was on the nodes' disks."""
        self._files = files
        self.end: float = events[-1]["time"]
        self.visits: dict[int, list[Visit]] = defaultdict(list)
        # Each report of a quorum that counts, on any node, in order.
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
        # When a quorum device or its server failed or returned. Two sides can then have its vote for a while.
        self.device_changes: list[Span] = []
        # When each node has run with which file.
        self._loaded: dict[int, list[tuple[Span, Electorate]]] = defaultdict(list)
        # When an administrator's override may have lasted on each node.
        self._overrides: dict[int, list[Span]] = defaultdict(list)
        for event in sort_rings(events):
            self._add(event, event["time"], event.get("node", 0))
        # When two rings without a common node may count.
        self._excuses = [*(span for spans in self._overrides.values() for span in spans), *self._risky_reloads()]

    def _add(self, event: Event, time: float, node: int) -> None:
        kind = event["event"]
        if kind == "ring":
            self._form(Ring(event["ring"], frozenset(event["members"]), time))
        elif kind == "quorum" and event["members"] and node in self._current:
            # A report names only the size of its ring, and a real node's report can follow the next ring in the log.
            fitting = (visit for visit in reversed(self.visits[node]) if len(visit.ring.members) == event["members"])
            visit = next(fitting, self._current[node])
            visit.last_report = event
            visit.ring.reported_on.add(node)
            self._judge_ring(visit, time, node)
        elif kind == "fault" and "client" not in event:
            self._add_fault(event["text"], time, node)
        elif kind == "dead_member" and event["group"] == "quorate.ncs":
            self.ghost_count += 1
            if event["until"] == "next_ring":
                self._current[node].ring.has_ghost = True
            else:
                self._lasting_ghosts[node].append((time, self._daemons[node]))
        elif kind == "request" and (match := re.fullmatch(r"setexpected (\d+)", event["request"])):
            self._set_expected(int(match[1]), time, node)
        elif kind == "reload":
            self._failures.append(time)
            self._reload(time, node)
        elif kind == "partitioned":
            self._failures.append(time)
        elif kind == "qdevice":
            self.device_changes.append(Span(time, time + DETECTION))
        elif kind in ("started", "paused", "resumed", "leaving", "stopped", "killed"):
            self._change_daemon(kind, time, node)

    def _judge_ring(self, visit: Visit, time: float, node: int) -> None:
        """Records whether a node's ring counts from now on."""
        if not visit.last_report:
            return
        electorate = visit.electorates[-1]
        report = visit.last_report
        is_quorate = report["quorate"]
        counts = is_quorate and electorate.counts(visit.ring.members, report["votes"], report["quorum"])
        overrides = [span for span in self._overrides[node] if span.end == inf]
        if is_quorate and electorate.is_majority(visit.ring.members) and electorate.excess(visit.ring.members) > 0:
            self._end_override(time, node)
        elif is_quorate and not counts and overrides:
            counts = True
            visit.is_open = overrides[-1].start < visit.span.start
        elif is_quorate and not counts and electorate.is_pair and visit.reports and visit.reports[-1][1]:
            # A reload has made a pair of a lone node that counted. Its partner must find evidence first.
            counts = visit.is_open = True
        # No Pacemaker runs, so one of two nodes continues only after `corosync-quorumtool -e 1`.
        visit.is_doubtful |= is_quorate and not counts and electorate.is_pair
        visit.reports.append((time, counts))
        if counts:
            self.quorums.append((time, visit.ring))

    def _set_expected(self, votes: int, time: float, node: int) -> None:
        """A search only raises the expected votes, and restores them. Any other request is an override."""
        ring = self._current[node].ring
        electorate = self._current[node].electorates[-1]
        if electorate.is_majority(ring.members) and votes >= sum(electorate.votes.values()):
            return
        for member in ring.members:
            visit = self._current[member]
            self._overrides[member].append(Span(time))
            # The log has no new report if corosync has had quorum all along.
            if visit.ring is ring and visit.reports and not visit.reports[-1][1]:
                self._judge_ring(visit, time, member)

    def _end_override(self, time: float, node: int) -> None:
        for span in self._overrides[node]:
            span.end = min(span.end, time)

    def _file_at(self, time: float) -> Electorate:
        return next(electorate for since, electorate in reversed(self._files) if since <= time)

    def _load(self, time: float, node: int, electorate: Electorate) -> None:
        self._unload(time, node)
        self._loaded[node].append((Span(time), electorate))

    def _unload(self, time: float, node: int) -> None:
        self._end_override(time, node)
        for span, _ in self._loaded[node]:
            span.end = min(span.end, time)

    def _reload(self, time: float, node: int) -> None:
        if len(self._files) == 1:
            self._files = [*self._files, (time, self._files[0][1].with_added_node())]
        electorate = self._file_at(time)
        self._load(time, node, electorate)
        visit = self._current[node]
        visit.electorates.append(electorate)
        self._judge_ring(visit, time, node)

    def _risky_reloads(self) -> Iterator[Span]:
        """Yields when two nodes have run with files whose majorities need not overlap."""
        loaded = [entry for entries in self._loaded.values() for entry in entries]
        for (_, old), (_, new) in combinations(self._files, 2):
            if not old.must_overlap(new):
                for own in (span for span, electorate in loaded if electorate is old):
                    for other in (span for span, electorate in loaded if electorate is new and span.overlaps(own)):
                        yield Span(max(own.start, other.start), min(own.end, other.end))

    def is_excused(self, span: Span) -> bool:
        """Whether an override or a reload may have let two rings without a common node count during `span`."""
        return any(map(span.overlaps, self._excuses))

    def _form(self, ring: Ring) -> None:
        for node in ring.members:
            visit = Visit(ring, Span(ring.formed), self._daemons[node], electorates=[self._loaded[node][-1][1]])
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
            self._load(time, node, self._file_at(time))
            if node in self._current:
                self._current.pop(node).span.end = time
            return
        self._failures.append(time)
        if kind == "paused":
            self._pauses[node].append(Span(time))
        elif kind != "resumed":
            self._daemons[node].end = min(self._daemons[node].end, time)
        if kind in ("stopped", "killed"):
            self._unload(time, node)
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
        """Whether the nodes that stayed together are a majority in each file that the node has had meanwhile."""
        together = stayed(path)
        return all(electorate.is_majority(together) for visit in path for electorate in visit.electorates)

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
        if not visit.reports or visit.is_open:
            return []
        end = min(visit.span.end - GATHERING, visit.daemon.end, self.end)
        holes = [Span(time, time + DETECTION) for time in self._failures if time >= visit.span.start]
        holes += [pause for member in visit.ring.members for pause in self._pauses[member]]
        return list(Span(visit.reports[-1][0], end).without(holes + self.congestion[node]))
