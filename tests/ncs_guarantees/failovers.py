#!/usr/bin/env python3
"""Runs a job under examples/ncs_lock.c through failovers, on three real daemons with a quorum device.

Meanwhile, registrations and runs of `quorate status --locks` are interrupted at random on all nodes.
The package `quorate` must be in PYTHONPATH, and the command in PATH.
"""

from __future__ import annotations

import argparse
import json
import os
import random
import subprocess
import sys
import tempfile
from collections import Counter
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path

from quorate import Cluster

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
NODES = [1, 2, 3]
# The limits only end a hang.
SECONDS_TO_FAIL_OVER = 120
SECONDS_TO_REGISTER = 20
SECONDS_TO_EVICT = 60

JOB = """
read -r job < /proc/sys/kernel/random/uuid
exec 9> "$job.alive"
flock 9
while :; do
    status=$(quorate status --json 2> /dev/null | tr -d '\\n')
    echo "$job $QUORATE_NODE $NCS_TOKEN ${status:-null}" >> records
    sleep 0.1
done
"""

# Half of the limits hit a call in a working ring, and half hit a call that waits for a new ring.
INTERRUPTER = """
while sleep 0.2; do
    limit=$((RANDOM % 2 ? 1 + RANDOM % 60 : 1 + RANDOM % 3000))e-3
    signals=(INT TERM KILL)
    timeout --foreground --signal "${signals[RANDOM % 3]}" "$limit" "$@"
done &> /dev/null
"""


@dataclass
class Record:
    """A sign of life of a job."""

    job: str
    node: int
    token: int
    # The ring that the job's node has just reported, if that ring had quorum.
    ring: str | None
    members: list[int]


def read_records() -> list[Record]:
    records = []
    for line in Path("records").read_text().split("\n")[:-1]:
        job, node, token, text = line.split(" ", 3)
        status = json.loads(text)
        ring = status["ring"] if status and status["quorate"] else None
        members = [peer["id"] for peer in status["nodes"] if peer["state"] == "member"] if ring else []
        records.append(Record(job, int(node), int(token), ring, members))
    return records


def first_records() -> list[Record]:
    """Returns one record for each job, in the order of their starts."""
    jobs: dict[str, Record] = {}
    for record in read_records():
        jobs.setdefault(record.job, record)
    return list(jobs.values())


def running_jobs() -> list[Record]:
    """Returns the first record of each job that still has a process."""
    return [first for first in first_records() if subprocess.call(["flock", "-n", f"{first.job}.alive", "true"])]


def records_of_holders() -> list[Record]:
    """Leaves out what a job has written since a later holder saw a quorate ring without the job's node.

    Guarantee 1 lets such a job run until its node has learned of the loss. A thawed node can report the
    next common ring before that, because corosync repeats its last quorum result until the device has
    voted. `fail_over` checks that the job ends.
    """
    holders: dict[str, Record] = {}
    dropped = set()
    records = []
    for record in read_records():
        if record.job in dropped:
            continue
        records.append(record)
        holders[record.job] = record
        for other in holders.values():
            if record.ring and other.node not in record.members and is_later(record.token, other.token):
                dropped.add(other.job)
    return records


def overlaps() -> list[str]:
    records = records_of_holders()
    problems = []
    for ring in {record.ring for record in records} - {None}:
        turns = [job for job, _ in groupby((it.job, it.node, it.token) for it in records if it.ring == ring)]
        if len(turns) != len(set(turns)):
            problems.append(f"jobs have overlapped in the quorate ring {ring}, in this order: {turns}")
    return problems


def is_later(token: int, other: int) -> bool:
    return 0 < (token - other) % 2**32 < 2**31


def start_programs(cluster: Cluster, node: int) -> None:
    start = cluster.node(node).spawn
    start(["bash", "-c", 'while :; do ./ncs_lock job bash -c "$0"; done', JOB])
    for command in (["./ncs_lock", "other", "true"], ["quorate", "status", "--locks"]) * 2:
        start(["bash", "-c", INTERRUPTER, "interrupter", *command])


def can_register(cluster: Cluster, node: int) -> bool:
    command = ["timeout", str(SECONDS_TO_REGISTER), "./ncs_lock", "newcomer", "true"]
    return cluster.node(node).run(command).returncode == 0


def wait_for_ring(cluster: Cluster, nodes: list[int]) -> None:
    def has_formed() -> bool:
        states = [cluster.node(node).status() for node in nodes]
        return all(state.quorate and state.members == nodes for state in states)

    cluster.wait_until(has_formed, timeout=SECONDS_TO_FAIL_OVER)


def fail_over(cluster: Cluster, failure: str, counts: Counter[str]) -> list[str]:
    """Lets the node of the job fail and return. Returns what has gone wrong."""
    old = first_records()[-1]
    survivors = [node for node in NODES if node != old.node]
    if failure == "partition":
        cluster.partition([old.node], survivors)
    else:
        cluster.do(f"{failure} = {old.node}")
    cluster.wait_until(lambda: first_records()[-1].node in survivors, timeout=SECONDS_TO_FAIL_OVER)
    new = first_records()[-1]
    problems = [] if is_later(new.token, old.token) else [f"the token {new.token} follows {old.token}"]

    wait_for_ring(cluster, survivors)
    registers_at_once = can_register(cluster, random.choice(survivors))
    groups = cluster.node(survivors[0]).run(["corosync-cpgtool"], capture_output=True, text=True).stdout
    counts["left in a probe"] = max(counts["left in a probe"], groups.count("quorate.probe."))

    if failure == "partition":
        cluster.heal()
    else:
        repair = {"kill": "up", "pause": "resume", "power_off": "power_on"}[failure]
        cluster.do(f"{repair} = {old.node}")
    if failure == "power_off":
        start_programs(cluster, old.node)
    wait_for_ring(cluster, NODES)
    cluster.wait_until(lambda: running_jobs() == first_records()[-1:], timeout=SECONDS_TO_EVICT)
    counts["at once" if registers_at_once else "after a further ring"] += 1
    if not registers_at_once and not can_register(cluster, random.choice(survivors)):
        problems.append("no process can register, also after a further ring")
    print(f"{failure} of node {old.node}: node {new.node} has the job, with the token {new.token}", flush=True)
    return problems


def run(failovers: int) -> list[str]:
    problems = []
    counts: Counter[str] = Counter()
    Path("records").touch()
    with Cluster(config=HERE / "clusters/three-device.conf", real=True) as cluster:
        wait_for_ring(cluster, NODES)
        for node in NODES:
            start_programs(cluster, node)
        cluster.wait_until(first_records, timeout=SECONDS_TO_FAIL_OVER)
        for index in range(failovers):
            cluster.advance(1 + random.random())
            problems += fail_over(cluster, ["partition", "kill", "pause", "power_off"][index % 4], counts)
    jobs = first_records()
    pairs = zip(jobs, jobs[1:])
    problems += [f"the token goes back to {new.token}" for old, new in pairs if is_later(old.token, new.token)]
    print(
        f"{failovers} failovers, {len(jobs)} jobs, {len(read_records())} records; a new process registered "
        f"{counts['at once']} times at once, and {counts['after a further ring']} times after a further ring; "
        f"up to {counts['left in a probe']} processes were in a probe's group"
    )
    return problems + overlaps()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--failovers", type=int, default=20)
    parser.add_argument("--library", type=Path, default=ROOT / "build/lib", help="the directory with libncssdk.so")
    arguments = parser.parse_args()
    library = arguments.library.resolve()
    with tempfile.TemporaryDirectory(prefix="ncs-failovers-") as work:
        os.chdir(work)
        flags = [f"-I{ROOT}/include", f"-L{library}", f"-Wl,--disable-new-dtags,-rpath,{library}", "-lncssdk"]
        subprocess.run(["cc", ROOT / "examples/ncs_lock.c", "-o", "ncs_lock", *flags], check=True)
        problems = run(arguments.failovers)
    print(*problems, sep="\n")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
