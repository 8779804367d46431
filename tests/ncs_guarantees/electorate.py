"""Which quorate rings count with one corosync.conf, by the section "Which nodes get locks" of docs/novell-sdk.md."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from itertools import combinations

Nodes = frozenset[int]


@dataclass(frozen=True)
class Electorate:
    # The votes of each node in the node list.
    votes: dict[int, int]
    # The node whose half counts.
    tie_breaker: int | None = None
    # Whether a quorum device chooses between two halves.
    has_deciding_device: bool = False
    # Whether two_node is set for two nodes, so that a lone node must hear that the other is down.
    is_pair: bool = False

    def excess(self, nodes: Nodes) -> int:
        """Returns by how many votes `nodes` outnumber the other nodes."""
        return sum(votes if node in nodes else -votes for node, votes in self.votes.items())

    def is_majority(self, nodes: Nodes) -> bool:
        if self.is_pair:
            return nodes >= self.votes.keys()
        return self.excess(nodes) > 0 or (self.excess(nodes) == 0 and self.tie_breaker in nodes)

    def counts(self, nodes: Nodes, votes: int, quorum: int) -> bool:
        """Whether a quorate ring counts for which corosync reports these votes and this quorum, if no Pacemaker runs.

        A half with fewer votes is quorate by a tie breaker that a reload has left in effect, and not by the device.
        """
        has_needed_device = self.has_deciding_device and votes >= quorum > sum(self.votes.values()) / 2
        return self.is_majority(nodes) or (has_needed_device and self.excess(nodes) == 0)

    def possible_rings(self) -> Iterator[Nodes]:
        total = sum(self.votes.values())
        for size in range(1, len(self.votes) + 1):
            for nodes in map(frozenset, combinations(self.votes, size)):
                if self.counts(nodes, votes=total, quorum=total):
                    yield nodes

    def must_overlap(self, other: Electorate) -> bool:
        """Whether a ring that counts with this file always shares a node with one that counts with the other."""
        return self == other or all(own & theirs for own in self.possible_rings() for theirs in other.possible_rings())

    def with_added_node(self) -> Electorate:
        """Returns the electorate after the step `reload` of a search."""
        return replace(self, votes={**self.votes, max(self.votes) + 1: 1}, is_pair=False)


def read_electorate(path: str) -> Electorate:
    with open(path) as file:
        text = file.read()

    def value(key: str, section: str = text) -> str | None:
        match = re.search(rf"^\s*{key}: (.*)$", section, re.MULTILINE)
        return match and match[1]

    entries = re.findall(r"node \{(.*?)\}", text, re.DOTALL)
    votes = {int(value("nodeid", entry) or 0): int(value("quorum_votes", entry) or 1) for entry in entries}
    are_two = len(votes) == 2 and all(votes.values())

    def preferred(key: str) -> int | None:
        setting = value(key) or "lowest"
        first = re.match(r"[1-9]\d*", setting)
        return int(first[0]) if first else {"lowest": min(votes), "highest": max(votes)}.get(setting)

    if value("auto_tie_breaker") == "1" and (node := preferred("auto_tie_breaker_node")):
        return Electorate(votes, tie_breaker=node)
    if value("two_node") == "1" and are_two:
        return Electorate(votes, is_pair=True)
    if value("model") and (value("algorithm") or "").endswith("lms") and not are_two:
        return Electorate(votes, tie_breaker=preferred("tie_breaker"))
    return Electorate(votes, has_deciding_device=bool(value("model")))
