"""Runs `quorate serve`, and other subcommands for its cluster."""

from __future__ import annotations

import contextlib
import functools
import importlib.metadata
import itertools
import json
import os
import shutil
import subprocess
import tempfile
import threading
import time
import warnings
from pathlib import Path
from typing import Any

from ._control import Connection
from ._errors import Error, InvalidError, NeedsSimulationError, NotExaminedWarning
from ._spawned import Spawned

_USAGE = 64
#: The real time after which a stopping server that does not answer is given up.
_STOP_SECONDS = 60
_HOW_TO_ALLOW = 'Pass a word of `allow` by `@pytest.mark.cluster(allow=["WORD"])` or `Cluster(allow=["WORD"])`.'
_numbers = itertools.count()

#: Its attribute `active` is true while a thread starts a process that no `with node` block may move to its node.
own_launch = threading.local()

#: Further environment variables for the servers of this process.
server_variables: dict[str, str] = {}


@functools.cache
def command() -> str:
    """The command in QUORATE_COMMAND, that of this wheel, or that in PATH."""
    if named := os.environ.get("QUORATE_COMMAND"):
        return os.path.abspath(shutil.which(named) or named)
    try:
        files = importlib.metadata.files("quorate") or []
    except importlib.metadata.PackageNotFoundError:
        files = []
    own = (str(file.locate()) for file in files if file.name == "quorate")
    found = next(filter(os.path.isfile, own), None) or shutil.which("quorate")
    if found is None:
        raise Error("the command quorate is not installed; install the wheel, or set QUORATE_COMMAND")
    return os.path.abspath(found)


def outside_environment(environment: Any) -> dict[str, str]:
    """The environment without the variables that lead to a node."""
    result = {os.fsdecode(name): os.fsdecode(value) for name, value in environment.items()}
    result.pop("QUORATE_RUN_DIR", None)
    result.pop("QUORATE_HOSTNAME", None)
    libraries = result.pop("LD_PRELOAD", "").replace(":", " ").split()
    if others := [library for library in libraries if not library.endswith("libquorate_preload.so")]:
        result["LD_PRELOAD"] = " ".join(others)
    return result


def _start(words: list[str], **options: Any) -> subprocess.Popen[bytes]:
    environment = outside_environment(os.environ) | server_variables
    own_launch.active = True
    try:
        return subprocess.Popen([command(), *words], stdin=subprocess.DEVNULL, env=environment, **options)
    finally:
        own_launch.active = False


def output_of(*words: str) -> str:
    """The output of a subcommand."""
    __tracebackhide__ = True
    process = _start(list(words), stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    output, errors = (text.decode(errors="replace") for text in process.communicate())
    if process.returncode != 0:
        raise (InvalidError if process.returncode == _USAGE else Error)(errors.strip())
    return output


def _failures(reply: dict[str, Any]) -> list[str]:
    """The failures in a verdict, followed by their backtraces."""
    advice = _HOW_TO_ALLOW if any("`allow = " in failure for failure in reply["failures"]) else ""
    return list(filter(None, [*reply["failures"], advice, reply["evidence"].rstrip()]))


class Server:
    """A served cluster. It stops with this process at the latest."""

    def __init__(self, options: list[str]) -> None:
        __tracebackhide__ = True
        self.name = f"python-{os.getpid()}-{next(_numbers)}"
        self.files = Path(tempfile.mkdtemp(prefix=f"quorate-{self.name}-"))
        self.log = self.files / "cluster.jsonl"
        self.is_real = "--real" in options
        self.spawned: list[Spawned] = []
        self._process: subprocess.Popen[bytes] | None = None
        try:
            self._serve(options)
            self.connection = Connection(Path(output_of("env", "--directory", f"--name={self.name}")))
            self.seed: int = self.connection.status()["seed"]
        except BaseException:
            self._end()
            shutil.rmtree(self.files)
            raise

    def _serve(self, options: list[str]) -> None:
        __tracebackhide__ = True
        words = ["serve", "--quiet", f"--name={self.name}", f"--owner={os.getpid()}", f"--log={self.log}"]
        words += [f"--owners-files={self.files}", *options]
        with open(self.files / "stdout", "wb") as stdout, open(self.files / "stderr", "wb") as stderr:
            # Ctrl-C is for the test, which then stops the cluster.
            self._process = _start(words, stdout=stdout, stderr=stderr, start_new_session=True)
        # The server prints nothing before it is ready.
        while (self.files / "stdout").stat().st_size == 0:
            if (status := self._process.poll()) is not None:
                if (self.files / "needs-simulation").exists():
                    self.require_simulation(self.printed("stderr").strip())
                raise (InvalidError if status == _USAGE else Error)(self.printed("stderr").strip())
            time.sleep(0.002)

    def require_simulation(self, reason: str) -> None:
        __tracebackhide__ = True
        if self.is_real:
            raise NeedsSimulationError(reason)

    def printed(self, stream: str) -> str:
        return (self.files / stream).read_text(errors="replace")

    def variables(self, node: int) -> dict[str, str]:
        """The environment variables of a node."""
        variables: dict[str, str] = json.loads(output_of("env", "--json", f"--name={self.name}", str(node)))
        return variables

    def take_failures(self) -> list[str]:
        """Asks the cluster for the programs that have failed since the last call."""
        try:
            reply = self.connection.ask("judge", programs=[spawned._note() for spawned in self.spawned])
        except Error:
            # The cluster has ended, which `stop` will say.
            return []
        return _failures(reply)

    def stop(self) -> list[str]:
        """Stops the programs and the server. Returns what fails the test."""
        self.connection.limit = _STOP_SECONDS
        failures = self.take_failures()
        reply: dict[str, Any] = {"failures": [], "evidence": "", "warnings": []}
        with contextlib.suppress(Error), contextlib.closing(self.connection):
            reply = self.connection.ask("stop")
        status = self._end()
        with contextlib.suppress(OSError):
            self.connection.crash_file.unlink()
        if of_stop := _failures(reply):
            failures += [*of_stop, *reply["warnings"]]
        elif status != 0:
            failures.append(self.printed("stderr").strip() or f"quorate serve ended with {status}")
        elif not failures and reply["warnings"]:
            warnings.warn("\n".join(reply["warnings"]), NotExaminedWarning, stacklevel=3)
        return failures

    def remove_files(self) -> None:
        self.spawned = []
        shutil.rmtree(self.files)

    def syslog(self) -> list[str]:
        """The messages that programs have sent to syslog."""
        lines = self.log.read_text(errors="replace").split("\n")[:-1]
        records = (json.loads(line) for line in lines if '"program":"syslog"' in line)
        return [f"{record['time_us'] / 1e6:.6f} node {record['node']}: {record['text']}" for record in records]

    def _end(self) -> int:
        """Ends the server's process, and returns its status."""
        if self._process is None:
            return 0
        self._process.terminate()
        try:
            return self._process.wait(_STOP_SECONDS)
        except subprocess.TimeoutExpired:
            self._process.kill()
            return self._process.wait()
