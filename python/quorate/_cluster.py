"""A cluster's life, state and time."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from typing import Any, TypeVar

from ._errors import Error, InvalidError, NeedsSimulationError, WaitTimeoutError
from ._node import Node
from ._operations import Operations
from ._process import Process
from ._server import Server, output_of
from ._spawned import peek

T = TypeVar("T")

#: The last lines of a program that a report shows.
_REPORTED_LINES = 200

#: What pytest's options say about all clusters: their `seed`, and whether they are `real` by default.
session_options: dict[str, Any] = {}


class Cluster(Operations):
    """A cluster that `quorate serve` runs. When the constructor returns, the nodes have formed a ring.

    It has a number of `nodes` (3 by default), those of a corosync.conf (`config`, which may be that of other machines),
    or those of a `scenario`. With `real`, the nodes are private corosync daemons, and time is real.
    `allow` has words of a scenario's key `allow`, such as "restart". `options` are further options of `quorate serve`.
    """

    def __init__(
        self,
        nodes: int | None = None,
        *,
        config: str | os.PathLike[str] | None = None,
        scenario: str | os.PathLike[str] | None = None,
        seed: int | None = None,
        real: bool | None = None,
        allow: Sequence[str] = (),
        options: Sequence[str] = (),
    ) -> None:
        __tracebackhide__ = True
        if session_options.get("seed") is not None and not any(option.startswith("--seed") for option in options):
            seed = session_options["seed"]
        values = {"nodes": nodes, "config": config, "scenario": scenario, "seed": seed}
        words = [f"--{name}={value}" for name, value in values.items() if value is not None]
        words += [f"--allow={word}" for word in ([allow] if isinstance(allow, str) else allow)]
        if config is not None and "--other-machine" not in options:
            words.append("--other-machine")
        if session_options.get("real") if real is None else real:
            for option in options:
                if option.startswith(("--pace", "--compat")):
                    raise NeedsSimulationError(f"only the simulation has {option}")
            words.append("--real")
        elif not any(option.startswith("--pace") for option in options):
            words.append("--pace=manual")
        self._server = Server([*words, *options])
        self._connection = self._server.connection
        self._processes: list[Process] = []
        self._is_stopped = False
        self.seed: int = self._server.seed

    def __repr__(self) -> str:
        return f"<cluster {self._server.name}>"

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *exception: object) -> None:
        self.stop()

    def stop(self) -> None:
        """Ends the programs, first by SIGTERM, and removes all files.

        Raises if a program is broken, an expectation of the scenario did not hold or was not tested, or a quorum
        invariant was violated. Warns of the limits of the simulation that programs have met.
        """
        __tracebackhide__ = True
        if self._is_stopped:
            return
        self._is_stopped = True
        try:
            if failures := self._server.stop():
                # No report can show the output once the files are gone.
                raise Error("\n\n".join(["\n".join(failures), *self._output_sections()]))
        finally:
            for process in self._processes:
                process._release()
            self._server.remove_files()

    @property
    def nodes(self) -> list[Node]:
        """All nodes, by ascending id."""
        return [Node(self._server, node["id"], self._processes) for node in self.status()["nodes"]]

    def node(self, id: int | str) -> Node:
        """The node with this id or name."""
        __tracebackhide__ = True
        for node in self.status()["nodes"]:
            if id in (node["id"], node["name"]):
                return Node(self._server, node["id"], self._processes)
        raise InvalidError(f"node {id} is not in the cluster")

    def status(self) -> dict[str, Any]:
        """The state of the cluster, as `quorate ctl status --json` prints it."""
        return self._connection.status()

    def time(self) -> float:
        """Virtual seconds since the cluster was created."""
        return float(self.status()["time_us"] / 1e6)

    def advance(self, seconds: float) -> None:
        """Advances virtual time by at most a day. Programs handle each event and timeout on the way."""
        self._connection.advance(seconds)

    def step(self) -> bool:
        """Advances to the next scheduled event; false if there is none."""
        self._server.require_simulation("real daemons do not run step by step")
        return bool(self._connection.ask("step")["happened"])

    def wait_idle(self, limit: float = 60) -> None:
        """Advances until the nodes have noticed all changes and programs are idle. `limit` is in real seconds."""
        __tracebackhide__ = True
        self._connection.ask("wait", limit_ms=round(limit * 1000))

    def wait_connected(self, node: int, connections: int = 1, limit: float = 60) -> None:
        """Waits until programs have this many connections to a node, then as `wait_idle`."""
        __tracebackhide__ = True
        self._connection.ask("wait_connected", node=node, connections=connections, limit_ms=round(limit * 1000))

    def wait_until(self, condition: Callable[[], T], timeout: float = 60, interval: float = 0.1) -> T:
        """Advances until the condition returns something true, and returns that. Times are virtual seconds.

        FileNotFoundError counts as false, since a program may not have written its file yet.
        """
        __tracebackhide__ = True
        if not interval >= 1e-6:
            raise InvalidError(f"interval {interval}: expected at least a microsecond")
        now, _ = self._connection.advance(0)
        end = now + timeout
        while True:
            missing = None
            try:
                if result := condition():
                    return result
            except FileNotFoundError as error:
                missing = error
            if end - now < 1e-6:
                raise WaitTimeoutError(f"the condition did not hold within {timeout} s of virtual time") from missing
            now, _ = self._connection.advance(min(interval, end - now))

    def timeline(self) -> str:
        """The history so far, as `quorate timeline` draws it."""
        return output_of("timeline", "--color=never", "--width=100", str(self._server.log))

    def report(self) -> str:
        """The seed, the timeline, and the output and syslog of the programs."""
        if self._is_stopped:
            return f"seed {self.seed}; the cluster was stopped"
        try:
            timeline = self.timeline()
        except Error as error:
            timeline = f"no timeline: {error}"
        parts = [f"seed {self.seed}", timeline, self._server.printed("stderr"), *self._output_sections()]
        return "\n\n".join(part.rstrip() for part in parts if part)

    def _output_sections(self) -> list[str]:
        parts = []
        for process in self._processes:
            status = peek(process)
            # A daemon's first process succeeds at once, which says nothing about the daemon.
            state = {None: "runs", 0: "has returned, or continues in the background"}.get(
                status, f"ended with {status}"
            )
            parts.append(_section(f"node {process.node}: {process.args!r} {state}", process.output.splitlines()))
        if messages := self._server.syslog():
            parts.append(_section("syslog", messages))
        return parts


def _section(title: str, lines: list[str]) -> str:
    omitted = [f"({len(lines) - _REPORTED_LINES} lines omitted)"] * (len(lines) > _REPORTED_LINES)
    return "\n    ".join([title, *omitted, *lines[-_REPORTED_LINES:]])
