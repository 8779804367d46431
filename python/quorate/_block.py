"""`with node`: the test's own process, and the programs that it starts, run on a node."""

from __future__ import annotations

import contextlib
import ctypes
import functools
import inspect
import os
import re
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from ._control import Connection
from ._errors import Error
from ._process import start_on_node
from ._redirect import redirect
from ._server import Server, own_launch

#: The threads of the open blocks, the innermost last.
_open: list[int] = []

_popen_init = subprocess.Popen.__init__

_NCSSDK = "libncssdk.so.1"

_LISTENING = re.compile(rb" 00010000 .* (@|/var/run/|/run/|/tmp/)(cmap|cfg|cpg|quorum|votequorum)@*$", re.MULTILINE)


def _refuse_escape(event: str, arguments: tuple[Any, ...]) -> None:
    """Audits the ways to start a program that bypass `subprocess`, and so `quorate exec`."""
    if not _open or event not in ("os.system", "os.exec", "os.posix_spawn") or getattr(own_launch, "active", False):
        return
    environment = None if event == "os.system" else arguments[2]
    if environment is not None and not {"LD_PRELOAD", "QUORATE_RUN_DIR"} <= set(map(os.fsdecode, environment)):
        raise Error(f"{event}: this environment would take the program out of the cluster; use subprocess")
    if _LISTENING.search(Path("/proc/net/unix").read_bytes()):
        raise Error(f"{event}: corosync runs on this machine, and the program cannot be kept from it; use subprocess")


@functools.cache
def _audit() -> None:
    sys.addaudithook(_refuse_escape)


def _supply_ncssdk(server: Server) -> None:
    """Loads the command's libncssdk unless the process finds its own, so that ctypes and extension modules get it."""
    for library in (_NCSSDK, os.path.join(server.connection.directory, _NCSSDK)):
        with contextlib.suppress(OSError):
            ctypes.CDLL(library)
            return


def _restore(name: str, value: str | None) -> None:
    os.environ.pop(name, None)
    os.environ.update({} if value is None else {name: value})


@contextlib.contextmanager
def block(server: Server, node: int) -> Iterator[None]:
    if _open and _open[-1] != threading.get_ident():
        raise Error("another thread is in a 'with node' block; a process is on one node at a time")
    server.require_simulation("a running process cannot enter a real node; run and spawn start one there")
    variables = server.variables(node)
    redirect(variables["LD_PRELOAD"].split()[0])
    _supply_ncssdk(server)
    _audit()

    def init(process: subprocess.Popen[Any], *arguments: Any, **options: Any) -> None:
        if getattr(own_launch, "active", False):
            _popen_init(process, *arguments, **options)
            return
        named = dict(inspect.signature(_popen_init).bind(process, *arguments, **options).arguments)
        del named["self"]
        start_on_node(_popen_init, process, server, node, named)

    with contextlib.ExitStack() as undo:
        for name, value in variables.items():
            undo.callback(_restore, name, os.environ.get(name))
            os.environ[name] = value
        undo.callback(setattr, subprocess.Popen, "__init__", subprocess.Popen.__init__)
        subprocess.Popen.__init__ = init  # type: ignore[assignment]
        follower = undo.enter_context(contextlib.closing(Connection(server.connection.directory)))
        follower.send("follow_real_time")
        _open.append(threading.get_ident())
        undo.callback(_open.pop)
        yield
