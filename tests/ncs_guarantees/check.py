"""Checks the event log of one run of locks.c against the guarantees of libncssdk.

usage: python3 check.py COROSYNC_CONF [LOG [SECONDS=RELOADED_CONF]...]

LOG is $QUORATE_SHARED_DIR/log.jsonl by default. It does not name the files of `reload` steps, so the further arguments
must. Without them, a reload is that of a search. The exit status is 1 if a guarantee was violated.

campaign.py sets two variables. NCS_RESULTS is a directory that receives each run's result. With NCS_COUNT=1, that
directory also receives the log of a run with a violation, and the exit status is 0, so that the search continues.
"""

from __future__ import annotations

import json
import os
import re
import sys
import zlib

from application import read_processes
from cluster import Cluster, Event
from electorate import read_electorate
from guarantees import REAL, SIMULATED, Judge

# Most lines of a log are these, and parsing them would take most of the time.
IRRELEVANT = re.compile(r'"event":"(notification|multicast|client_)|"reply":"CS_OK|"request":"(?!set)')


def parse_events(log: str) -> list[Event]:
    complete_lines = log.split("\n")[:-1]
    events = [json.loads(line) for line in complete_lines if not IRRELEVANT.search(line)]
    for event in events:
        event["time"] = event["time_us"] / 1e6
    return events


def nodes_by_address(config: str) -> list[int]:
    """The file must list its nodes in order from 1. A reload adds the next node with the highest address."""
    with open(config) as file:
        addresses = [list(map(int, text.split("."))) for text in re.findall(r"ring0_addr: (\S+)", file.read())]
    added = len(addresses) + 1
    return [*sorted(range(1, added), key=lambda node: addresses[node - 1]), added]


def main(config: str, path: str, *reloads: str) -> int:
    with open(path, encoding="utf-8") as file:
        log = file.read()
    events = parse_events(log)
    if not events:
        sys.exit(f"{path} contains no events; pass the file that 'quorate run --log' has written")
    processes = read_processes(events)
    registrations = [registration for process in processes for registration in process.registrations]
    # Only the simulation logs corosync's own messages.
    tolerance = SIMULATED if '"event":"multicast"' in log else REAL
    files = [(0.0, read_electorate(config))]
    files += [(float(time), read_electorate(file)) for time, file in (reload.split("=", 1) for reload in reloads)]
    cluster = Cluster(events, files)
    judge = Judge(cluster, registrations, nodes_by_address(config), tolerance)
    judge.looks = [look for process in processes for look in process.looks]
    judge.check(events)

    first_of_rule: dict[str, str] = {}
    for time, rule, text in sorted(judge.violations):
        first_of_rule.setdefault(rule, f"{rule}: at {time:.3f} s {text}")
    for line in first_of_rule.values():
        print(line)

    if directory := os.environ.get("NCS_RESULTS"):
        result = {
            "violations": first_of_rule,
            "exceptions": sorted(judge.exceptions),
            "examined": judge.examined,
            "libraries": sorted({process.library for process in processes if process.library}),
            "log": f"{directory}/log-{zlib.crc32(log.encode()):08x}.jsonl",
        }
        with open(f"{directory}/results.jsonl", "a") as file:
            file.write(json.dumps(result) + "\n")
        if os.environ.get("NCS_COUNT") == "1":
            if first_of_rule or judge.exceptions:
                with open(str(result["log"]), "w", encoding="utf-8") as file:
                    file.write(log)
            return 0
    return 1 if first_of_rule else 0


if __name__ == "__main__":
    if len(sys.argv) >= 3:
        sys.exit(main(*sys.argv[1:]))
    if len(sys.argv) == 2 and "QUORATE_SHARED_DIR" in os.environ:
        sys.exit(main(sys.argv[1], os.environ["QUORATE_SHARED_DIR"] + "/log.jsonl"))
    sys.exit(__doc__)
