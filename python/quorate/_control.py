"""The client of the control socket: a request and its reply are one line of JSON each."""

from __future__ import annotations

import contextlib
import json
import os
import select
import socket
import threading
from pathlib import Path
from typing import Any

from ._errors import Error, InvalidError, StateError, WaitTimeoutError

_REFUSALS = {"invalid": InvalidError, "state": StateError, "timeout": WaitTimeoutError}

#: The version of the control protocol, as in the crate quorate-control-protocol.
VERSION = 3

DAY = 24 * 60 * 60


class Connection:
    """A connection that threads can share."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.crash_file = Path(f"{directory}+crash")
        #: The real seconds that a reply may take.
        self.limit: float | None = None
        self._lock = threading.Lock()
        self._socket: socket.socket | None = None

    def send(self, request: str, **fields: object) -> socket.socket:
        """Sends a request, and connects first if necessary."""
        if self._socket is None:
            self._socket = socket.socket(socket.AF_UNIX)
            # The path of a socket must be short.
            handle = os.open(self.directory, os.O_PATH)
            try:
                self._socket.connect(f"/proc/self/fd/{handle}/control")
            finally:
                os.close(handle)
        self._socket.settimeout(self.limit)
        self._socket.sendall(json.dumps({"version": VERSION, "request": request, **fields}).encode() + b"\n")
        return self._socket

    def ask(self, request: str, **fields: object) -> dict[str, Any]:
        """Returns the reply, or raises the refusal."""
        __tracebackhide__ = True
        with self._lock:
            line = b""
            try:
                connection = self.send(request, **fields)
                if request == "stop":
                    self._wait_while_stopping(connection)
                with connection.makefile("rb") as stream:
                    line = stream.readline()
            except OSError as error:
                raise Error(self._crash() or f"the cluster has ended: {error}") from None
            finally:
                # After an interrupt, a late reply must not be taken for that of the next request.
                if not line:
                    self.close()
        if not line.endswith(b"\n"):
            raise Error(self._crash() or "the cluster has ended")
        reply: dict[str, Any] = json.loads(line)
        if (version := reply.get("version", 1)) != VERSION:
            self.close()
            raise Error(
                f"the Python package has version {VERSION} of the control protocol, and the cluster has version "
                f"{version}; take the package and the command quorate from one release"
            )
        if reply["reply"] == "refused":
            raise _REFUSALS.get(reply["kind"], Error)(reply["text"])
        return reply

    def _crash(self) -> str | None:
        """Returns the message that a crashed server has left beside its directory. Any user can create that file."""
        with contextlib.suppress(OSError):
            if self.crash_file.lstat().st_uid == os.geteuid():
                return self.crash_file.read_text(encoding="utf-8")
        return None

    def _wait_while_stopping(self, connection: socket.socket) -> None:
        """Programs may take longer to stop than the limit allows. Meanwhile the server answers other connections."""
        reply = select.poll()
        reply.register(connection, select.POLLIN)
        with contextlib.closing(Connection(self.directory)) as other:
            other.limit = self.limit
            try:
                while not reply.poll(self.limit and self.limit * 1000):
                    other.status()
            except Error:
                # The server may have replied and ended just now.
                if not reply.poll(0):
                    raise

    def status(self) -> dict[str, Any]:
        return self.ask("status")

    def advance(self, seconds: float, exit: int | None = None) -> tuple[float, bool]:
        """Advances virtual time until the process `exit` has exited at most. Returns the time, and whether it has."""
        __tracebackhide__ = True
        if not 0 <= seconds <= DAY:
            raise InvalidError(f"{seconds} s: time can be advanced by 0 s to a day")
        reply = self.ask("advance_until", us=round(seconds * 1e6), exit=exit)
        return reply["time_us"] / 1e6, reply["happened"]

    def close(self) -> None:
        if self._socket is not None:
            # A forked child may have the socket too.
            with contextlib.suppress(OSError):
                self._socket.shutdown(socket.SHUT_RDWR)
            self._socket.close()
            self._socket = None
