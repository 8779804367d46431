"""A node: its state, its programs, and the `with` block."""

from __future__ import annotations

import dataclasses
import os
import subprocess
from collections.abc import Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any, Union

from ._block import block
from ._errors import InvalidError
from ._process import Process
from ._server import Server

Word = Union[str, bytes, "os.PathLike[str]"]


@dataclasses.dataclass(frozen=True)
class NodeStatus:
    """A node as it sees itself and its partition. Numbers are 0 if it is down."""

    id: int
    name: str
    #: "up", "down", "leaving" or "paused"
    running: str
    quorate: bool
    members: list[int]
    votes: int
    expected_votes: int
    highest_expected: int
    total_votes: int
    quorum: int
    #: As in `struct votequorum_info`.
    flags: int


class Node:
    """A node of a cluster.

    Inside `with node:`, corosync's C libraries in the test's own process connect to this node, and `subprocess` starts
    programs on it. Virtual time then also passes with real time, so that blocking calls and polling loops work.
    """

    def __init__(self, server: Server, id: int, processes: list[Process]) -> None:
        self.id = id
        self._server = server
        self._processes = processes
        self._blocks: list[AbstractContextManager[None]] = []

    def __repr__(self) -> str:
        return f"<node {self.id}>"

    @property
    def directory(self) -> Path:
        """Its `QUORATE_NODE_DIR`, in which writes get lost or fail."""
        directory = self._server.connection.directory / "files" / f"node{self.id}"
        directory.mkdir(exist_ok=True)
        return directory

    def status(self) -> NodeStatus:
        """The node as it sees itself and its partition."""
        for node in self._server.connection.status()["nodes"]:
            if node["id"] == self.id:
                return NodeStatus(**{field.name: node[field.name] for field in dataclasses.fields(NodeStatus)})
        raise InvalidError(f"node {self.id} is not in the cluster")

    def is_quorate(self) -> bool:
        """Whether it is up and its partition is quorate."""
        return self.status().quorate

    def spawn(self, args: Word | Sequence[Word], **options: Any) -> Process:
        """Starts a program as `subprocess.Popen` does, and returns when it has blocked for the first time.

        The program is killed when the node is powered off, and gets SIGTERM when the cluster stops.
        """
        process = Process(self._server, self.id, args, **options)
        self._processes.append(process)
        return process

    def run(
        self,
        args: Word | Sequence[Word],
        *,
        input: str | bytes | None = None,
        capture_output: bool = False,
        timeout: float | None = None,
        check: bool = False,
        **options: Any,
    ) -> subprocess.CompletedProcess[Any]:
        """Runs a program as `subprocess.run` does. The timeout is in virtual seconds."""
        __tracebackhide__ = True
        piped = ["stdin"] * (input is not None) + ["stdout", "stderr"] * capture_output
        for name in piped:
            if options.get(name) is not None:
                raise ValueError(f"{name} conflicts with {'input' if name == 'stdin' else 'capture_output'}")
            options[name] = subprocess.PIPE
        with self.spawn(args, **options) as process:
            try:
                stdout, stderr = process.communicate(input, timeout)
            except BaseException:
                process.kill()
                subprocess.Popen.wait(process)
                raise
        result = subprocess.CompletedProcess(process.args, process.returncode, stdout, stderr)
        if check:
            result.check_returncode()
        return result

    def __enter__(self) -> Node:
        entered = block(self._server, self.id)
        entered.__enter__()
        self._blocks.append(entered)
        return self

    def __exit__(self, *exception: object) -> None:
        self._blocks.pop().__exit__(None, None, None)
