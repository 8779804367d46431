#!/usr/bin/env python3
"""Looks for two holders of a lock with two_node, while Pacemaker and corosync start, stop and fail at random.

Each history runs the real Pacemaker on two private simulated nodes. Its seed also decides whether fencing works,
whether Pacemaker has the alert, and whether a node's program may ask Pacemaker.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from itertools import combinations
from pathlib import Path
from random import Random

from application import read_processes
from campaign import ROOT, build
from check import parse_events
from cluster import Event, Span

NODES = [1, 2]
# Both Pacemakers have joined by then.
FIRST_STEP = 7.0
# Longer than the fencing of the faster node, and the start of a Pacemaker behind a split.
LONG_PAUSE = 11.0
# A holder is about to be evicted if that happens in this time. The two nodes notice a split up to a second apart,
# and a node asks Pacemaker twice a second.
OVERLAP = 2.5

CIB = """<cib validate-with="pacemaker-3.0" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config><cluster_property_set id="options">
<nvpair id="deadtime" name="dc-deadtime" value="3s"/>
</cluster_property_set></crm_config>
<nodes><node id="1" uname="node1"/><node id="2" uname="node2"/></nodes>
<resources><primitive id="fencing" class="stonith" type="{agent}"><instance_attributes id="fencing-options">
<nvpair id="hosts" name="pcmk_host_list" value="node1 node2"/>
<nvpair id="delays" name="pcmk_delay_base" value="node1:{delays[0]}s;node2:{delays[1]}s"/>
</instance_attributes></primitive></resources><constraints/>{alerts}</configuration><status/></cib>
"""

SCENARIO = """random = "seeded"
cluster = {{ config = "{work}/clusters/two-node.conf", seed = {seed} }}
expect = {{ violations = "any", allow = ["lost-connection", "no-connection", "unread-events", "worker-crash"] }}
step = [
{steps}
]

[[program]]
name = "pacemaker"
command = '''
mkdir -p /var/lib/pacemaker/cib /var/lib/pacemaker/cores /var/log/pacemaker
cp -n cib.xml /var/lib/pacemaker/cib
pacemakerd || true
'''
private = ["/run", "/var/lib/pacemaker", "/var/log"]
users = ["hacluster"]

[[program]]
name = "crash-of-controller"
command = "pkill -KILL pacemaker-contr || true"
client = true
"""

# A program that finds no cibadmin is in the same position as one without root.
WITHOUT_ROOT = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs none /usr/sbin; exec "$0" "$@"']


class History:
    """The steps need not be possible: a run leaves a node alone that fencing has changed."""

    def __init__(self, random: Random) -> None:
        self.random = random
        self.time = FIRST_STEP
        self.steps: list[str] = []
        self.down: dict[int, str] = {}

    def add(self, step: str) -> None:
        self.steps.append(f'    {{ at = "{self.time:.3f}s", {step} }},')

    def pause(self, longest: float) -> None:
        self.time += self.random.uniform(0.001, longest)

    def signal(self, node: int, signal: str, program: str = "pacemaker") -> None:
        self.add(f'signal = {{ node = {node}, signal = "{signal}", program = "{program}" }}')

    def start(self, node: int, program: str = "pacemaker") -> None:
        if self.down.get(node) != "power_on":
            self.add(f'start_program = {{ node = {node}, program = "{program}" }}')

    def disturb(self, node: int) -> None:
        """Stops or kills something on a node."""
        choice = self.random.choice(["TERM"] * 5 + ["KILL", "KILL", "controller", "kill", "leave", "power_off"])
        if node in self.down:
            return
        if choice in ("TERM", "KILL"):
            self.signal(node, choice)
        elif choice == "controller":
            self.start(node, "crash-of-controller")
        else:
            self.add(f"{choice} = {node}")
            self.down[node] = "power_on" if choice == "power_off" else "up"

    def revive(self, node: int) -> None:
        if node in self.down:
            self.add(f"{self.down.pop(node)} = {node}")
            self.pause(1)
        self.start(node)

    def episode(self) -> None:
        """Splits the nodes around the time at which one of them is disturbed and revived."""
        victims = self.random.choice([[1], [2], [1], [2], NODES])
        sleeper = self.random.choice([None] * 6 + NODES)
        actions = [(self.disturb, node) for node in victims] + [(self.revive, node) for node in victims]
        split_before = self.random.randint(0, len(actions))
        if sleeper and sleeper not in self.down:
            self.signal(sleeper, "STOP", "holder")
        for index in range(len(actions) + 1):
            if index == split_before:
                self.add("partition = [[1], [2]]")
                self.pause(2)
            for act, node in actions[index : index + 1]:
                act(node)
                self.pause(self.random.choice([1, 3, 3]))
        self.time += LONG_PAUSE
        if sleeper and sleeper not in self.down:
            self.signal(sleeper, "CONT", "holder")
            self.time += 2 * OVERLAP

    def draw_steps(self) -> None:
        self.episode()
        for _ in range(self.random.choice([0, 1, 1])):
            self.add("heal = true")
            self.pause(3)
            for node in self.random.sample(NODES, 2):
                self.revive(node)
            self.pause(8)
            self.episode()
        for node in NODES:
            if self.down.get(node) != "power_on":
                self.add(f"power_off = {node}")


def write_scenario(directory: Path, seed: int, alert: Path) -> None:
    random = Random(seed)
    has_alert = random.random() < 0.4
    settings = {
        "agent": random.choice(["fence_quorate", "fence_quorate", "fence_missing"]),
        "delays": random.choice([(1, 20), (20, 1), (20, 25)]),
        "alerts": f'<alerts><alert id="ncssdk" path="{alert}"/></alerts>' if has_alert else "",
    }
    (directory / "cib.xml").write_text(CIB.format(**settings))
    history = History(random)
    history.draw_steps()
    text = SCENARIO.format(work=directory.parent, seed=seed, steps="\n".join(history.steps))
    for node in NODES:
        wrapper = WITHOUT_ROOT if has_alert and random.random() < 0.6 else []
        command = json.dumps([*wrapper, str(directory.parent / "locks"), "holder"])
        text += f'\n[[program]]\nname = "holder"\nnodes = [{node}]\ncommand = {command}\n'
    (directory / "scenario.toml").write_text(text)


def judge(events: list[Event]) -> tuple[list[str], Counter[str]]:
    """Returns the overlaps of two holders that no eviction has ended, and what the history has examined."""
    registrations = [one for process in read_processes(events) for one in process.registrations if one.callbacks]
    holds = [
        (Span(call.span.end, min(who.active().end, events[-1]["time"])), who)
        for who in registrations
        for call, _ in who.requests()
        if call.result == "success"
    ]
    overlaps = []
    for (first, one), (second, other) in combinations(holds, 2):
        both = Span(max(first.start, second.start), min(first.end, second.end))
        for part in both.without(one.stops + other.stops):
            if part.end - part.start > OVERLAP:
                overlaps.append(f"from {part.start:.1f} s to {part.end:.1f} s, {one} and {other} both held the lock")
    alone = sum(len(callback.members) == 1 for who in registrations for callback in who.callbacks)
    return overlaps, Counter({"locks": len(holds), "callbacks on a lone node": alone})


def play(arguments: argparse.Namespace, work: Path, seed: int) -> tuple[bool, Counter[str]]:
    directory = work / f"history-{seed}"
    directory.mkdir()
    write_scenario(directory, seed, arguments.alert.resolve())
    command = [arguments.quorate, "run", "--quiet", "--scenario=scenario.toml", "--log=log.jsonl", "--timeout=10m"]
    with open(directory / "output.txt", "w") as output:
        status = subprocess.call(command, cwd=directory, stdout=output, stderr=output)
    if status:
        print(f"{directory}: the run has ended with {status}; see output.txt", flush=True)
        return False, Counter()
    overlaps, examined = judge(parse_events((directory / "log.jsonl").read_text()))
    for overlap in overlaps:
        print(f"{directory}: {overlap}", flush=True)
    if not overlaps:
        shutil.rmtree(directory)
    return not overlaps, examined


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("--runs", type=int, default=200, help="the number of histories")
    add("--seed", type=int, default=1, help="the first seed")
    add("--jobs", type=int, default=os.cpu_count(), help="the number of histories that run at a time")
    add("--library", type=Path, default=ROOT / "build/lib", help="the directory with libncssdk and libcmap")
    add("--alert", type=Path, default=ROOT / "examples/ncs-alert.sh", help="the alert agent")
    add("--quorate", default="quorate", help="the command")
    arguments = parser.parse_args()
    command = shutil.which(arguments.quorate)
    if not command:
        parser.error(f"'{arguments.quorate}' was not found; pass its path with --quorate")
    arguments.quorate = os.path.abspath(command)
    work = Path(tempfile.mkdtemp(prefix="ncs-pacemaker-")).resolve()
    build(work, arguments.library)
    seeds = range(arguments.seed, arguments.seed + arguments.runs)
    with ThreadPoolExecutor(arguments.jobs) as pool:
        outcomes = list(pool.map(lambda seed: play(arguments, work, seed), seeds))
    examined: Counter[str] = sum((counts for _, counts in outcomes), Counter())
    failed = sum(not has_passed for has_passed, _ in outcomes)
    print(f"{failed} of {len(outcomes)} histories failed", *(f"{n} {what}" for what, n in examined.items()), sep=", ")
    if not examined["callbacks on a lone node"]:
        print("No node has gone on alone, so the rule was not examined; pass more --runs.")
    elif not failed:
        shutil.rmtree(work)
        return 0
    print(f"The scenarios and logs remain in {work}.")
    return 1


if __name__ == "__main__":
    sys.exit(main())
