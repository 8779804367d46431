"""Draws corosync.conf files from all options of the section quorum, and histories of failures for them.

No combination is left out for being unwise. Only corosync's refusal to start with a file excludes it.
"""

from __future__ import annotations

import json
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

STEPS = (3, 10)
# A step comes while the last is still being noticed, once it has been noticed, or when every timeout has passed.
PAUSES = ((0.01, 3.0), (3.0, 5.0), (9.0, 13.0), (9.0, 13.0))
LAST_PAUSE = 11.0

# Follows the advice of `quorate status --locks`, whether or not the other nodes are off.
ADMINISTRATOR = (
    "while sleep 5; do quorate status --locks | sed -n 's/.* run: \\(corosync-quorumtool -e\\)/\\1/p' | sh; done "
    "> /dev/null 2>&1"
)


@dataclass
class Configuration:
    votes: list[int]
    # The lines of the section quorum.
    options: list[str]

    def nodes(self) -> list[int]:
        return list(range(1, len(self.votes) + 1))

    def has_working_device(self) -> bool:
        """Whether corosync-qdevice starts, which with ffsplit requires single votes."""
        has_single_votes = set(self.votes) == {1} and "votes: 1" in self.options
        return "device {" in self.options and (has_single_votes or "algorithm: ffsplit" not in self.options)

    def text(self) -> str:
        lines = ["totem {", "version: 2", "cluster_name: locks", "token: 1000", "token_coefficient: 0", "}"]
        lines += ["quorum {", "provider: corosync_votequorum", *self.options, "}", "nodelist {"]
        for node, votes in zip(self.nodes(), self.votes):
            lines += ["node {", f"nodeid: {node}", f"name: node{node}", f"ring0_addr: 10.9.0.{node}"]
            lines += [f"quorum_votes: {votes}", "}"]
        return "\n".join([*lines, "}", ""])


def draw_votes(random: Random, nodes: int) -> list[int]:
    # Corosync keeps its quorum in 8 bits, which 200 votes for each node exceed.
    choices = random.choices([[1], [1, 1, 2, 3], [0, 1, 1, 1], [200]], weights=[14, 3, 2, 1])[0]
    return [random.choice(choices) for _ in range(nodes)]


def draw_device(random: Random, nodes: int) -> list[str]:
    algorithm = random.choice(["ffsplit", "lms", "lms", "2nodelms" if nodes == 2 else "ffsplit"])
    votes = random.choice([1, 1, 1, 2] if algorithm == "ffsplit" else [None, None, nodes - 1, 1])
    lines = ["device {", "model: net", "timeout: 5000", *([f"votes: {votes}"] if votes else [])]
    lines += ["net {", "host: 10.9.0.100", "tls: off", f"algorithm: {algorithm}"]
    if random.random() < 0.4:
        lines.append(f"tie_breaker: {random.choice(['lowest', 'highest', random.randint(1, nodes)])}")
    if random.random() < 0.2:
        lines.append("keep_active_partition_tie_breaker: off")
    return [*lines, "}", "}"]


def draw_options(random: Random, votes: list[int]) -> list[str]:
    nodes = len(votes)
    some_nodes = " ".join(map(str, random.sample(range(1, nodes + 2), random.randint(1, nodes))))
    shares = {
        f"expected_votes: {random.randint(1, sum(votes) + 1)}": 0.25,
        "two_node: 1": 0.5 if nodes == 2 else 0.15,
        f"wait_for_all: {random.randint(0, 1)}": 0.4,
        "last_man_standing: 1": 0.3,
        "last_man_standing_window: 2000": 0.9,
        "auto_tie_breaker: 1": 0.3,
        f"auto_tie_breaker_node: {random.choice(['lowest', 'highest', some_nodes, some_nodes, 'none'])}": 0.4,
        "allow_downscale: 1": 0.12,
        "expected_votes_tracking: 1": 0.08,
    }
    options = [line for line, share in shares.items() if random.random() < share]
    return options + (draw_device(random, nodes) if random.random() < 0.45 else [])


def draw_configuration(random: Random, draw: Callable[[], list[int]], path: Path, quorate: str) -> Configuration:
    """Writes a file with which corosync starts to `path`. `draw` returns the nodes' votes."""
    while True:
        votes = draw()
        configuration = Configuration(votes, draw_options(random, votes))
        path.write_text(configuration.text())
        command = [quorate, "run", "--quiet", f"--config={path}", "--", "true"]
        if any(votes) and subprocess.run(command, capture_output=True).returncode in (0, 123):
            return configuration


def draw_family(random: Random, directory: Path, quorate: str) -> dict[str, Configuration]:
    """Writes a cluster's first file and two that it may reload, with other options, votes or numbers of nodes."""
    first = draw_configuration(
        random, lambda: draw_votes(random, random.choice([2, 2, 3, 3, 4, 4, 4, 5, 5, 6])), directory / "0.conf", quorate
    )

    def changed_votes() -> list[int]:
        fewer = first.votes[: max(2, len(first.votes) - 1)]
        return random.choice([first.votes] * 4 + [fewer, [*first.votes, 1], draw_votes(random, len(first.votes))])

    others = {
        name: draw_configuration(random, changed_votes, directory / name, quorate) for name in ("1.conf", "2.conf")
    }
    return {"0.conf": first, **others}


@dataclass
class History:
    random: Random
    files: dict[str, Configuration]
    time: float = 1.0
    steps: list[str] = field(default_factory=list)
    # The time and file of each reload.
    reloads: list[tuple[float, str]] = field(default_factory=list)
    # What has stopped or paused each node that does not run: the operation that repairs it.
    repairs: dict[int, str] = field(default_factory=dict)
    sides: dict[int, int] = field(default_factory=dict)
    is_server_down: bool = False

    def __post_init__(self) -> None:
        self.file = self.files["0.conf"]
        self.ever_listed = set(self.file.nodes())
        self.has_had_device = "device {" in self.file.options
        self.has_server = self.file.has_working_device()

    def add(self, key: str, value: object) -> None:
        self.steps.append(f'{{ at = "{self.time:.3f}s", {key} = {json.dumps(value)} }}')

    def some(self, nodes: list[int]) -> list[int]:
        count = self.random.choice([1, 1, self.random.randint(1, len(nodes))])
        return sorted(self.random.sample(nodes, count))

    def running(self) -> list[int]:
        return [node for node in self.file.nodes() if node not in self.repairs]

    def regroup(self) -> None:
        """Moves some nodes to other sides, so that sides shrink in steps and exchange nodes."""
        nodes = self.file.nodes()
        side = self.random.choice([0, 1, 1, 1, 2])
        moves = {node: side for node in self.some(nodes)}
        if self.random.random() < 0.3:
            moves = {node: self.random.randrange(self.random.choice([2, len(nodes)])) for node in nodes}
        self.sides = {node: moves.get(node, self.sides.get(node, 0)) for node in nodes}
        groups: list[list[object]] = [
            [node for node in nodes if self.sides[node] == side] for side in sorted(set(self.sides.values()))
        ]
        if self.has_server and self.random.random() < 0.3:
            self.random.choice(groups).append("qnetd")
        self.add("partition", groups)

    def heal(self) -> None:
        self.sides = {}
        self.add("heal", True)

    def fail(self) -> None:
        repairs = {"kill": "up", "leave": "up", "power_off": "power_on", "pause": "resume"}
        operation = self.random.choice(list(repairs))
        if running := self.running():
            nodes = self.some(running)
            self.repairs |= dict.fromkeys(nodes, repairs[operation])
            self.add(operation, nodes)

    def repair(self, share: float = 0.7) -> None:
        for node in self.file.nodes():
            if node in self.repairs and self.random.random() < share:
                self.add(self.repairs.pop(node), node)

    def restart_side(self) -> None:
        """Restarted nodes have forgotten the votes of the other sides."""
        if running := self.running():
            side = self.sides.get(self.random.choice(running), 0)
            nodes = [node for node in running if self.sides.get(node, 0) == side]
            self.add("restart", self.random.choice([nodes, self.some(nodes)]))

    def switch_server(self) -> None:
        if self.has_server:
            self.is_server_down = not self.is_server_down
            self.add("qnetd_down" if self.is_server_down else "qnetd_up", True)

    def reload(self) -> None:
        name = self.random.choice(list(self.files))
        new = self.files[name]
        # A scenario cannot bring a removed node back.
        if not self.running() or (set(new.nodes()) - set(self.file.nodes())) & self.ever_listed:
            return
        self.add("reload", name)
        self.reloads.append((self.time, name))
        self.repairs |= dict.fromkeys(set(new.nodes()) - self.ever_listed, "power_on")
        self.ever_listed |= set(new.nodes())
        self.has_server &= new.has_working_device()
        if new.has_working_device() and not self.has_had_device:
            self.add("qnetd_up", True)
            self.has_server = True
        self.has_had_device |= "device {" in new.options
        self.file = new

    def draw_steps(self) -> None:
        weights = {self.regroup: 10, self.heal: 1, self.fail: 3, self.repair: 3, self.restart_side: 3}
        weights |= {self.switch_server: 1, self.reload: self.random.choice([0, 3])}
        for _ in range(self.random.randint(*STEPS)):
            self.time += self.random.uniform(*self.random.choice(PAUSES))
            self.random.choices(list(weights), list(weights.values()))[0]()
        self.time += LAST_PAUSE
        self.heal()
        self.repair(share=1)
        self.time += LAST_PAUSE
        self.add("check", "true")

    def scenario(self, program: Path) -> str:
        """Returns the text of a scenario, which must be saved beside the files."""
        nodes = self.files["0.conf"].nodes()
        lines = [f"stalls = {json.dumps(self.random.random() < 0.3)}", 'random = "seeded"', 'settle = "3s"']
        lines += [f'cluster = {{ config = "0.conf", seed = {self.random.getrandbits(31)} }}']
        lines += [
            'expect = { violations = "any", allow = ["lost-connection", "no-connection", "unread-events", "untested"] }'
        ]
        lines += ["step = [", *(f"    {step}," for step in self.steps), "]"]
        roles: dict[str, object] = {"server": "all"}
        if self.random.random() < 0.3:
            roles["job"] = [self.random.choice(nodes)]
        for role, on in roles.items():
            lines += ["[[program]]", f'name = "{role}"', f"command = {json.dumps([str(program), role])}"]
            lines += [f"nodes = {json.dumps(on)}"]
        if self.random.random() < 0.2:
            lines += ["[[program]]", 'name = "administrator"', f"command = {json.dumps(ADMINISTRATOR)}"]
            lines += [f"nodes = {self.random.choice(nodes)}", "client = true"]
        return "\n".join([*lines, ""])
