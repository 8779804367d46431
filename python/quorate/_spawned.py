"""A program that crashes or has a sanitizer's report fails its test, unless the test has seen it fail."""

from __future__ import annotations

import dataclasses
import glob
import os
import re
import signal
import subprocess
from pathlib import Path
from typing import Any

#: The signals that come from a fault of the process.
_CRASHES = {signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV, signal.SIGSYS, signal.SIGTRAP}

#: A runtime that is linked statically, as by clang, tells the preload library only of fatal reports.
_REPORT = re.compile(rb"^SUMMARY: \w+Sanitizer: .*")


@dataclasses.dataclass
class Spawned:
    """A program that a test has started on a node."""

    #: Its first process, until the test has collected the status.
    process: subprocess.Popen[Any] | None
    #: Its node and its arguments.
    title: str
    #: The preload library creates it at a sanitizer's report.
    sanitizer_log: Path
    #: Its working directory at the start.
    directory: str
    #: The file with what it prints, unless that is redirected.
    output: Path | None = None

    def release(self) -> bool:
        """Forgets a process whose status the test has collected. Returns whether the test has seen it fail."""
        if self.process is None or self.process.returncode is None:
            return False
        has_failed = self.process.returncode != 0
        self.process = None
        return has_failed

    def failure(self) -> str | None:
        """What is wrong with the program, if anything is. A report can also come from its daemon."""
        if (report := self._report()) is not None:
            return f"{self.title} has a sanitizer's report: {report}"
        if self.process is None:
            return None
        status = peek(self.process) or 0
        # A shell exits with 128 + N if signal N has ended its command.
        number = -status if status < 0 else status - 128
        if number not in _CRASHES:
            return None
        return f"{self.title} was killed by {signal.Signals(number).name}{self._core_file(self.process.pid)}"

    def _core_file(self, pid: int) -> str:
        """Says where the kernel has put it, if there is one; see core(5)."""
        ended = os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
        if ended is None or ended.si_code != os.CLD_DUMPED:
            return ""
        pattern = Path("/proc/sys/kernel/core_pattern").read_text().strip()
        if pattern.startswith(("|", "@")):
            return f"; the kernel has passed its core file to {pattern[1:].split()[0]}"
        name = re.sub("%.", "*", pattern.replace("%p", str(pid)))
        name = os.path.join(glob.escape(self.directory), name)
        files = glob.glob(f"{name}.{pid}") or glob.glob(name)
        return f"; its core file is {max(files, key=os.path.getmtime, default=pattern)}"

    def _report(self) -> str | None:
        if self.sanitizer_log.exists():
            recorded = self.sanitizer_log.read_text(errors="replace").split("\n")
            return next((line for line in recorded if line.startswith("SUMMARY: ")), recorded[0])
        if self.output is None or self.process is None:
            return None
        with self.output.open("rb") as lines:
            return next((line.decode(errors="replace").rstrip() for line in lines if _REPORT.match(line)), None)


def peek(process: subprocess.Popen[Any]) -> int | None:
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
