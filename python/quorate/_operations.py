"""The operations of scenarios as methods."""

from __future__ import annotations

import errno
import json
import os
import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from signal import Signals

from ._control import Connection
from ._errors import InvalidError
from ._server import Server

#: The steps that real daemons refuse.
_SIMULATED_ONLY = re.compile(
    r"\s*(ring_seq|ring_number|flow_control|fault_on|fault_off|lose_writes|disk_error|clock_step"
    r"|qdevice\b.*\b(vote|master_wins|unregister))\b"
)


def _toml(value: object) -> str:
    if isinstance(value, Mapping):
        return "{ " + ", ".join(f"{key} = {_toml(item)}" for key, item in value.items() if item is not None) + " }"
    if isinstance(value, (int, float, str)):
        return json.dumps(value, ensure_ascii=False)
    if isinstance(value, Iterable):
        return "[" + ", ".join(map(_toml, value)) + "]"
    raise TypeError(f"expected a number, a string or a list, found {value!r}")


class Operations:
    """An operation returns at once. The nodes notice it when time passes."""

    _connection: Connection
    _server: Server

    def do(self, step: str) -> None:
        """Runs an operation in the syntax of a scenario's step: `kill = 3`."""
        __tracebackhide__ = True
        self._change(step, {})

    def _change(self, step: str, files: dict[str, list[int]]) -> None:
        __tracebackhide__ = True
        if _SIMULATED_ONLY.match(step):
            self._server.require_simulation(f"only the simulation can do '{step}'")
        self._connection.ask("change", step=step, files=files)

    def _apply(self, name: str, value: object, file: str | None = None) -> None:
        __tracebackhide__ = True
        try:
            files = {} if file is None else {file: list(Path(file).read_bytes())}
        except OSError as error:
            raise InvalidError(f"{file}: {error.strerror}") from None
        self._change(f"{name} = {_toml(value)}", files)

    def up(self, *nodes: int) -> None:
        """Starts corosync."""
        self._apply("up", nodes)

    def kill(self, *nodes: int) -> None:
        """Kills corosync (SIGKILL)."""
        self._apply("kill", nodes)

    def leave(self, *nodes: int) -> None:
        """Stops corosync cleanly (SIGTERM)."""
        self._apply("leave", nodes)

    def restart(self, *nodes: int) -> None:
        """Kills corosync and starts it at once."""
        self._apply("restart", nodes)

    def power_off(self, *nodes: int) -> None:
        """Kills corosync and the programs on the nodes at one instant."""
        self._apply("power_off", nodes)

    def power_on(self, *nodes: int) -> None:
        """Starts corosync and the scenario's programs. The test starts its own programs again itself."""
        self._apply("power_on", nodes)

    def pause(self, *nodes: int) -> None:
        """Pauses corosync (SIGSTOP)."""
        self._apply("pause", nodes)

    def resume(self, *nodes: int) -> None:
        """Resumes corosync (SIGCONT)."""
        self._apply("resume", nodes)

    def partition(self, *groups: Iterable[int | str]) -> None:
        """Splits the network into these groups. The other nodes form one more. A group may contain "qnetd"."""
        self._apply("partition", groups)

    def heal(self) -> None:
        """Ends all partitions and cuts."""
        self._apply("heal", True)

    def cut(self, source: Iterable[int], to: Iterable[int], *, both_ways: bool = False) -> None:
        """Drops the packets from some nodes to others."""
        self._apply("cut", {"from": source, "to": to, "both_ways": both_ways})

    def packet_loss(self, node: int, percent: int) -> None:
        """Drops a part of a node's packets. Requires real daemons."""
        self._apply("packet_loss", {"node": node, "percent": percent})

    def link_down(self, node: int, link: int) -> None:
        """Cuts a link of a node."""
        self._apply("link_down", {"node": node, "link": link})

    def link_up(self, node: int, link: int) -> None:
        """Restores a link of a node."""
        self._apply("link_up", {"node": node, "link": link})

    def set_votes(self, node: int, votes: int, *, on: int | None = None) -> None:
        """Changes the votes of a node; `on` sends the request if it is another node."""
        self._apply("set_votes", {"node": node, "votes": votes, "on": on})

    def set_expected(self, node: int, votes: int) -> None:
        """Changes the expected votes, by a request on this node."""
        self._apply("set_expected", {"node": node, "votes": votes})

    def qdevice_vote(self, node: int, vote: bool = True) -> None:
        """Makes a node's quorum device vote or abstain; starts it if necessary."""
        self._apply("qdevice", {"node": node, "vote": vote})

    def qdevice_master_wins(self, node: int, allow: bool = True) -> None:
        """Sets `votequorum_qdevice_master_wins` on a node."""
        self._apply("qdevice", {"node": node, "master_wins": allow})

    def qdevice_hang(self, node: int, hangs: bool = True) -> None:
        """Freezes a node's quorum device (SIGSTOP), or lets it continue."""
        self._apply("qdevice", {"node": node, "hang": hangs})

    def qdevice_stop(self, node: int) -> None:
        """Kills a node's quorum device; it stays registered."""
        self._apply("qdevice", {"node": node, "stop": True})

    def qdevice_unregister(self, node: int) -> None:
        """Unregisters and stops a node's quorum device."""
        self._apply("qdevice", {"node": node, "unregister": True})

    def qnetd_down(self) -> None:
        """Stops corosync-qnetd."""
        self._apply("qnetd_down", True)

    def qnetd_up(self) -> None:
        """Starts corosync-qnetd."""
        self._apply("qnetd_up", True)

    def heuristics(self, node: int, passes: bool) -> None:
        """Sets the result of a node's qdevice heuristics."""
        self._apply("heuristics", {"node": node, "pass": passes})

    def reload(self, file: str | os.PathLike[str]) -> None:
        """Replaces corosync.conf on all nodes and reloads it."""
        self._apply("reload", os.fspath(file), os.fspath(file))

    def own_config(self, node: int, file: str | os.PathLike[str]) -> None:
        """Replaces corosync.conf on one node, without a reload."""
        self._apply("own_config", {"node": node, "file": os.fspath(file)}, os.fspath(file))

    def set_key(self, node: int, key: str, value: int | str | None) -> None:
        """Sets a cmap key on a node; None removes it."""
        self._apply("set_key", {"node": node, "key": key, "value": value, "delete": value is None or None})

    def ring_seq(self, node: int, seq: int) -> None:
        """Raises a node's stored ring sequence number."""
        self._apply("ring_seq", {"node": node, "seq": seq})

    def signal(self, node: int, signal: Signals, program: str | None = None) -> None:
        """Sends SIGKILL, SIGTERM, SIGSTOP or SIGCONT to one or all of the scenario's programs on a node."""
        self._apply("signal", {"node": node, "signal": Signals(signal).name, "program": program})

    def start_program(self, node: int, program: str | None = None) -> None:
        """Starts one or all of the scenario's programs on a node again."""
        self._apply("start_program", {"node": node, "program": program})

    def flow_control(self, *nodes: int, seconds: float) -> None:
        """Makes nodes refuse multicasts by flow control for some virtual time."""
        self._apply("flow_control", {"node": nodes, "for": f"{seconds:.6f}s"})

    def lose_writes(self, on: bool = True) -> None:
        """Lets later power cuts lose what programs have not synced in `Node.directory`. What is there now stays."""
        self._apply("lose_writes", on)

    def disk_error(self, node: int, error: str | int = "ENOSPC", *, seconds: float) -> None:
        """Makes writes and syncs in `Node.directory` fail with ENOSPC or EIO for some virtual time."""
        name = errno.errorcode.get(error, str(error)) if isinstance(error, int) else error
        self._apply("disk_error", {"node": node, "error": name, "for": f"{seconds:.6f}s"})

    def clock_step(self, node: int, seconds: float) -> None:
        """Steps a node's date; backwards if `seconds` is negative."""
        self._apply("clock_step", {"node": node, "by": f"{seconds:.6f}s"})

    def fault_on(self, name: str) -> None:
        """Switches the scenario's faults of this name on."""
        self._apply("fault_on", name)

    def fault_off(self, name: str) -> None:
        """Switches the scenario's faults of this name off."""
        self._apply("fault_off", name)
