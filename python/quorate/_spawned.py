"""Notes what only the test knows about a program. The cluster learns the rest itself, and judges."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    _Popen = subprocess.Popen[Any]
else:
    _Popen = subprocess.Popen

#: The most characters of a program's arguments that a message repeats.
_TITLE_LENGTH = 200

_ENDING = (signal.SIGTERM, signal.SIGKILL)


class Spawned(_Popen):
    """A program on a node.

    `Popen` also collects a status in `terminate` and at the end of a `with` block. A test that only tidies up in these
    ways has not seen its program crash. Nor has a test that waits for a program which it has tried to end.
    """

    #: The file with what the program prints, unless that is redirected.
    _output_file: str | None = None
    _is_unseen = False
    _was_ended = False
    #: The signals that the test has sent while the program was alive.
    _sent_signals: frozenset[object] = frozenset()

    # These methods precede those of the user's own subclass of `Popen`, which may have other parameters.

    def poll(self, *arguments: Any, **options: Any) -> int | None:
        self._is_unseen = self._was_ended = False
        return super().poll(*arguments, **options)

    def wait(self, *arguments: Any, **options: Any) -> int:
        self._is_unseen = self._was_ended
        return super().wait(*arguments, **options)

    def send_signal(self, *arguments: Any, **options: Any) -> None:
        number = arguments[0] if arguments else options.get("sig")
        status = peek(self)
        with self._tidying() as was_seen:
            self._signal(*arguments, **options)
        if status is None:
            self._sent_signals |= {number}
        # A test that has sent a signal such as SIGABRT knows what has killed its program.
        is_known = was_seen or (status is not None and -status in self._sent_signals)
        self._was_ended |= number in _ENDING and not is_known

    def _signal(self, *arguments: Any, **options: Any) -> None:
        super().send_signal(*arguments, **options)

    def __exit__(self, *exception: Any) -> None:
        __tracebackhide__ = True
        with self._tidying():
            super().__exit__(*exception)

    @contextlib.contextmanager
    def _tidying(self) -> Iterator[bool]:
        was_seen = self.returncode is not None and not self._is_unseen
        try:
            yield was_seen
        finally:
            self._is_unseen = self.returncode is not None and not was_seen

    def _note(self) -> dict[str, object]:
        """The program's entry in the request `judge`."""
        status = self.returncode
        return {
            "process": self.pid,
            "title": repr(self.args)[:_TITLE_LENGTH],
            "output": self._output_file,
            "status": status if status is None or status >= 0 else 128 - status,
            "is_unseen": self._is_unseen,
            "is_signalled": bool(self._sent_signals & {*_ENDING, signal.SIGINT, signal.SIGQUIT}),
        }

    def _needs_note(self) -> bool:
        return self.returncode is None or self._is_unseen


def as_spawned(process: _Popen) -> Spawned:
    """Adds the methods of `Spawned` to a `Popen` that the test has created in a `with node` block."""
    if not isinstance(process, Spawned):
        process.__class__ = type(type(process).__name__, (Spawned, type(process)), {})
    assert isinstance(process, Spawned)
    return process


def peek(process: _Popen) -> int | None:
    """As `poll`, without collecting the status."""
    if process.returncode is not None:
        return int(process.returncode)
    try:
        ended = os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
    except ChildProcessError:
        return None
    if ended is None:
        return None
    return ended.si_status if ended.si_code == os.CLD_EXITED else -ended.si_status
