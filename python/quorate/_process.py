"""Programs on a node: `subprocess.Popen` in virtual time."""

from __future__ import annotations

import contextlib
import errno
import fcntl
import io
import os
import select
import subprocess
import tempfile
from collections.abc import Callable
from typing import IO, Any

from ._server import Server, command, outside_environment, own_launch
from ._spawned import Spawned, as_spawned

#: The virtual seconds of one request while the test waits for the end of a program, and while it waits for a pipe.
_EXIT_SLICE = 10.0
_PIPE_SLICE = 0.1

#: While the pipes of `communicate` are silent, a request grows to this part of the silence.
_GROWTH = 0.25

#: The most that Linux gives any user by default. A program that fills its pipe during a request waits until that ends.
_PIPE_SIZE = 1 << 20


def _require_program(name: str, environment: dict[str, str], cwd: Any) -> None:
    """Raises what `subprocess` raises for a program that cannot be executed. `quorate exec` extends PATH."""
    path = [*os.get_exec_path(environment), "/usr/sbin", "/sbin", os.path.dirname(command())]
    files = [os.path.join(os.fsdecode(cwd or ""), directory, name) for directory in ([""] if "/" in name else path)]
    if not any(os.path.isfile(file) and os.access(file, os.X_OK) for file in files):
        code = errno.EACCES if any(map(os.path.exists, files)) else errno.ENOENT
        raise OSError(code, os.strerror(code), name)


def start_on_node(
    init: Callable[..., None], process: subprocess.Popen[Any], server: Server, node: int, options: dict[str, Any]
) -> None:
    """Calls `Popen.__init__` so that the program runs on a node, kept from the machine's corosync."""
    args = options.pop("args")
    words = [os.fsdecode(word) for word in ([args] if isinstance(args, (str, bytes, os.PathLike)) else args)]
    executable = options.pop("executable", None)
    if options.pop("shell", False):
        words = [os.fsdecode(executable or "/bin/sh"), "-c", *words]
    program = os.fsdecode(executable or words[0])
    environment = outside_environment(os.environ if options.get("env") is None else options["env"])
    _require_program(program, environment, options.get("cwd"))
    line = [command(), "exec", f"--name={server.name}", f"--node={node}", f"--in-place={words[0]}", "--", program]
    own_launch.active = True
    try:
        init(process, line + words[1:], **{**options, "env": environment})
    finally:
        own_launch.active = False
    process.args = args
    try:
        server.connection.ask("attach", node=node, process=process.pid)
    except BaseException:
        process.kill()
        subprocess.Popen.wait(process)
        raise
    server.spawned = [*filter(Spawned._needs_note, server.spawned), as_spawned(process)]


class _Pipe(io.RawIOBase):
    """The output of a program. Virtual time passes while a read would block."""

    def __init__(self, stream: IO[Any], server: Server) -> None:
        self._stream, self._server = stream, server
        #: All that `communicate` has read from the pipe, once the pipe has ended.
        self.rest: io.BytesIO | None = None

    def fileno(self) -> int:
        return self._stream.fileno()

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        if self.rest is not None:
            return self.rest.readinto(buffer)
        while not _is_ready(self.fileno(), select.POLLIN):
            self._server.connection.advance(_PIPE_SLICE)
        return os.readv(self.fileno(), [buffer])

    def close(self) -> None:
        self._stream.close()
        super().close()


def _is_ready(fd: int, event: int) -> bool:
    poll = select.poll()
    poll.register(fd, event)
    return bool(poll.poll(0))


class Process(Spawned):
    """A program on a node. Virtual time passes in `wait`, in `communicate`, and while its pipes are read.

    Timeouts are virtual seconds. What is not redirected goes to `output`. A crash, a sanitizer's report or a client's
    error fails the test, unless it has collected a status other than 0 by `wait`, `poll` or `communicate`, and has not
    called `terminate` or `kill` before.
    """

    def __init__(self, server: Server, node: int, args: Any, **options: Any) -> None:
        self.node = node
        self._server = server
        self._unsent = memoryview(b"")
        self._received: dict[str, bytearray] = {}
        self._results: dict[str, str | bytes] = {}
        with tempfile.NamedTemporaryFile("ab", dir=server.files, delete=False) as output:
            self._output_file = output.name
            options.update({name: output for name in ("stdout", "stderr") if options.get(name) is None})
            start_on_node(subprocess.Popen.__init__, self, server, node, {"args": args, **options})
        for name in ("stdout", "stderr"):
            if (stream := getattr(self, name)) is not None:
                with contextlib.suppress(OSError):
                    fcntl.fcntl(stream, getattr(fcntl, "F_SETPIPE_SZ", 1031), _PIPE_SIZE)
                pipe: Any = io.BufferedReader(_Pipe(stream, server))
                if isinstance(stream, io.TextIOWrapper):
                    pipe = io.TextIOWrapper(pipe, stream.encoding, stream.errors)
                setattr(self, name, pipe)
                self._received[name] = bytearray()

    @property
    def output(self) -> str:
        """What it has printed without redirection, then what `communicate` has read. Valid until the cluster stops."""
        with open(str(self._output_file), "rb") as file:
            return b"".join([file.read(), *self._received.values()]).decode(errors="replace")

    def _signal(self, sig: int) -> None:
        """Sends a signal, unless its status was collected. Unlike `Popen`, this does not collect it."""
        if self.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, sig)

    def _has_exited(self) -> bool:
        """Polls as a part of `wait` or `communicate`."""
        self._is_unseen = self._was_ended
        return subprocess.Popen.poll(self) is not None

    def wait(self, timeout: float | None = None) -> int:
        """Advances virtual time until the program has exited."""
        __tracebackhide__ = True
        self._advance_until(self._has_exited, timeout)
        return super().wait()

    def communicate(self, input: Any = None, timeout: float | None = None) -> tuple[Any, Any]:
        """Sends the input, and advances virtual time until the program has exited and its pipes are closed."""
        __tracebackhide__ = True
        if input:
            if self.stdin is None:
                raise ValueError("input requires stdin=PIPE")
            if isinstance(self.stdin, io.TextIOWrapper):
                input = input.encode(self.stdin.encoding, self.stdin.errors)
            self._unsent = memoryview(input)
        self._advance_until(self._exchange, timeout)
        return self._result("stdout"), self._result("stderr")

    def _exchange(self) -> bool:
        """Serves the pipes until the program blocks for another reason; returns whether all has ended."""
        # Time must not pass while the program waits for the test.
        while self._send() | self._receive():
            self._server.connection.advance(0)
        return all(getattr(self, name).closed for name in self._received) and self._has_exited()

    def _send(self) -> bool:
        if self.stdin is None or self.stdin.closed:
            return False
        unsent = len(self._unsent)
        with contextlib.suppress(BrokenPipeError):
            self.stdin.flush()
            while self._unsent and _is_ready(self.stdin.fileno(), select.POLLOUT):
                self._unsent = self._unsent[os.write(self.stdin.fileno(), self._unsent[: select.PIPE_BUF]) :]
            if self._unsent:
                return len(self._unsent) < unsent
        with contextlib.suppress(BrokenPipeError):
            self.stdin.close()
        return True

    def _receive(self) -> bool:
        has_read = False
        for name, received in self._received.items():
            stream = getattr(self, name)
            if not stream.closed and _is_ready(stream.fileno(), select.POLLIN):
                has_read = True
                if part := os.read(stream.fileno(), 1 << 20):
                    received.extend(part)
                else:
                    # The result passes through the stream, whose buffers may hold the part before it.
                    getattr(stream, "buffer", stream).raw.rest = io.BytesIO(received)
                    with stream:
                        self._results[name] = stream.read()
        return has_read

    def _result(self, name: str) -> Any:
        stream = getattr(self, name)
        return None if stream is None else self._results.get(name, "" if isinstance(stream, io.TextIOWrapper) else b"")

    def _advance_until(self, is_done: Callable[[], bool], timeout: float | None) -> None:
        __tracebackhide__ = True
        if self.returncode is not None and is_done():
            return
        now, _ = self._server.connection.advance(0)
        end = float("inf") if timeout is None else now + timeout
        received, silent_since = 0, now
        while not is_done():
            if end - now < 1e-6:
                stdout, stderr = (bytes(self._received.get(name, b"")) or None for name in ("stdout", "stderr"))
                raise subprocess.TimeoutExpired(self.args, timeout or 0, stdout, stderr)
            # A descendant may have the pipes for longer.
            exit = None if self._has_exited() else self.pid
            # Time skips while a program waits for space in a pipe.
            if (length := sum(map(len, self._received.values()))) > received:
                received, silent_since = length, now
            step = min(max(_PIPE_SLICE, _GROWTH * (now - silent_since)), _EXIT_SLICE) if self._received else _EXIT_SLICE
            now, _ = self._server.connection.advance(min(step, end - now), exit)

    def _release(self) -> None:
        """Collects the program and closes its pipes, after the cluster has stopped."""
        self.kill()
        super().wait()
        for stream in filter(None, (self.stdin, self.stdout, self.stderr)):
            with contextlib.suppress(BrokenPipeError):
                stream.close()
