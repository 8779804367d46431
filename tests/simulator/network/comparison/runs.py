"""Runs a history on plain Linux, in the simulation, or with --real.

A run is a dictionary from the names of threads to their calls, each with its result, the bytes that
it has moved, and its beginning and end.
"""

import os
import random
import subprocess
import tempfile
from pathlib import Path

from histories import NODES, address

HERE = Path(__file__).resolve().parent
# The time between the boot of the nodes and the beginning of the history.
LEAD = 2000
# A run in real time is worthless if a busy machine has delayed a change by more than this.
LATEST = 200
NO_VERDICT = 125


class NoVerdictError(Exception):
    pass


def write_script(directory, threads):
    lines = [line for name, (node, calls) in threads.items() for line in [f"thread {name} {node}", *calls]]
    (directory / "script").write_text("\n".join(lines) + "\n")


def read_calls(directory, length):
    run, restarted = {}, set()
    for line in (directory / "calls").read_text().splitlines():
        name, number, result, *numbers = line.split()
        moved, began, ended = map(int, numbers)
        # A server starts again with its node, and counts only in its first life.
        if number == "0" and name in run:
            restarted.add(name)
        if ended < length and name not in restarted:
            run.setdefault(name, []).append([result, moved, began, ended])
    return run


def is_punctual(threads, run):
    for name, calls in run.items():
        for line, (_, _, began, ended) in zip(threads[name][1], calls, strict=False):
            verb, *words = line.split()
            if verb == "at" and began < int(words[0]) and ended > int(words[0]) + LATEST:
                return False
            if verb == "sh" and not name.startswith("boot") and ended > began + LATEST:
                return False
    return True


def observed(run):
    return {name: calls for name, calls in run.items() if not name.startswith(("boot", "server", "step"))}


def shifted(calls, shift):
    return [f"at {int(calls[0].split()[1]) + shift}", *calls[1:]]


def on_linux(history, player, sample):
    """The first three samples have the least, the mean and the most of what Linux leaves to chance.

    That is how long a neighbour is trusted, and whether a change comes just before or after a timer.
    Every other sample has the congestion control that every kernel knows, in place of the machine's.
    One of the later samples has interfaces that cannot split large segments.
    """
    chance = random.Random(sample)
    place = [-1, 0, 1][sample] if sample < 3 else chance.uniform(-1, 1)
    shift = round(100 * (place if sample < 3 else chance.uniform(-2, 1)))
    threads = dict(history.threads)
    for name, (node, calls) in history.threads.items():
        if name.startswith("boot"):
            reno = ["sh echo reno > /proc/sys/net/ipv4/tcp_congestion_control"] * (sample % 2)
            no_offload = ["sh ip link set eth0 gso_max_segs 1"] * (sample == 4)
            threads[name] = (node, [*calls, *reno, *no_offload, f"reachable {round(100 + 48 * place)}", f"beat {node}"])
        elif name.startswith("admin"):
            threads[name] = (node, shifted(calls, shift))
    for number, (at, operation, nodes) in enumerate(history.steps):
        threads[f"step{number}"] = (
            0,
            [f"at {at + shift}", f"sh {HERE}/linux.sh {operation} {' '.join(map(str, nodes))}"],
        )
    threads["step"] = (0, [f"at {history.length}", "sh kill $PPID"])
    operations = ["bridge", *["filters"] * history.has_filters, *(f"power_on {node}" for node in NODES)]
    setup = "".join(f"{HERE}/linux.sh {operation}; " for operation in operations)
    script = f'{setup} sleep 2; {set_epoch(".")}; "$PLAYER" . 0'
    user = ["--map-root-user"] * (os.geteuid() != 0)
    command = ["unshare", *user, "--net", "--pid", "--kill-child", "--mount-proc", "sh", "-ec", script]
    for _ in range(10):
        with tempfile.TemporaryDirectory() as name:
            write_script(Path(name), threads)
            environment = {**os.environ, "PLAYER": str(player)}
            ended = subprocess.run(command, cwd=name, env=environment, capture_output=True, text=True)
            if not (Path(name) / "calls").exists():
                raise RuntimeError(f"the nodes on Linux have not started: {ended.stderr}")
            run = read_calls(Path(name), history.length)
        has_booted = all(run.get(f"server8000.{node}", [[0, 0, 0, 1]])[0][2] < 0 for node in NODES)
        if has_booted and is_punctual(threads, run):
            return observed(run)
    raise RuntimeError("the machine is too busy for runs in real time")


def set_epoch(directory):
    return f"echo $(($(date +%s%3N) + {LEAD // 2})) > {directory}/new && mv {directory}/new {directory}/epoch"


def corosync_conf():
    lines = ["totem {", "version: 2", "cluster_name: comparison", "}", "system {", "sched_rr: no", "}"]
    lines += ["quorum {", "provider: corosync_votequorum", "}", "nodelist {"]
    for node in NODES:
        links = [f"ring0_addr: {address(4, node)}", f"ring1_addr: {address(6, node)}"]
        lines += ["node {", f"name: n{node}", f"nodeid: {node}", *links, "}"]
    return "\n".join([*lines, "}\n"])


def scenario(history, player, directory):
    # The cluster has formed by then.
    start = 2000
    steps = [f"at = '{start}ms', check = '{set_epoch(directory)}'"]
    start += LEAD // 2
    for at, operation, nodes in history.steps:
        rest = [node for node in NODES if node not in nodes]
        value = {"partition": [nodes, rest], "heal": "true"}.get(operation, nodes)
        if operation == "cut":
            value = f"{{ from = {nodes[0]}, to = {rest} }}"
        steps += [f"at = '{start + at}ms', {operation} = {value}"] * (at < history.length)
    steps = "".join(f"{{ {step} }},\n" for step in steps)
    return f"""own_network = true
settle = "100ms"
cluster.config = "corosync.conf"
expect.allow = ["no-connection"]
program = [{{ command = 'exec {player} {directory} $QUORATE_NODE' }}]
step = [{steps}{{ at = '{start + history.length}ms', check = 'true' }}]
"""


def in_quorate(history, player, quorate, options):
    for _ in range(10):
        with tempfile.TemporaryDirectory() as name:
            directory = Path(name)
            write_script(directory, history.threads)
            (directory / "corosync.conf").write_text(corosync_conf())
            (directory / "s.toml").write_text(scenario(history, player, directory))
            command = [quorate, "run", "--quiet", "--timeout", "300s", "--scenario", "s.toml", *options]
            ended = subprocess.run(command, cwd=name, stdin=subprocess.DEVNULL, capture_output=True, text=True)
            if ended.returncode == NO_VERDICT and "no verdict" in ended.stderr:
                raise NoVerdictError(ended.stderr)
            if ended.returncode != 0:
                raise RuntimeError(f"quorate has ended with {ended.returncode}: {ended.stderr}")
            run = read_calls(directory, history.length)
        if "--real" not in options or is_punctual(history.threads, run):
            return observed(run)
    raise RuntimeError("the machine is too busy for runs in real time")
