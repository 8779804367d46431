"""Leads corosync's C libraries in this process to a node, although it was started without LD_PRELOAD.

The preload library is loaded privately, and points the libraries' entries for `connect` in their global offset tables
at its own `connect`. That stays so: outside of a `with node` block, QUORATE_RUN_DIR is unset and connections fail.
"""

from __future__ import annotations

import contextlib
import ctypes
import functools
import os

from ._errors import Error

#: Quorate's replacements call `connect` themselves. The originals leave that to libqb.
_CLIENT_LIBRARIES = ("libvotequorum", "libquorum", "libcmap", "libcfg", "libcpg", "libncssdk")


@functools.cache
def _load(preload: str) -> ctypes.CDLL:
    # The library falls back to the value that the variable has now, so that must not be a node.
    before = os.environ.get("QUORATE_RUN_DIR")
    os.environ["QUORATE_RUN_DIR"] = "/nonexistent/outside-of-a-with-block"
    try:
        return ctypes.CDLL(preload, os.RTLD_LOCAL)
    finally:
        del os.environ["QUORATE_RUN_DIR"]
        os.environ.update({} if before is None else {"QUORATE_RUN_DIR": before})


def _patch(preload: ctypes.CDLL, name: str) -> int:
    """Redirects each loaded copy of a library, and returns how many copies do not call `connect`."""
    without_connect = 0
    # A wheel's own copy of a library has a hash after its name.
    for prefix in (f"{name}.", f"{name}-"):
        result = preload.quorate_redirect_connect(prefix.encode(), preload.connect)
        if result < 0:
            raise OSError(-result, os.strerror(-result), "/proc/self/mem")
        without_connect += result
    return without_connect


def redirect(preload: str) -> None:
    """Redirects the libraries that are loaded, and those that will use libqb. Raises unless all of them are."""
    try:
        library = _load(preload)
        for name in ("libqb.so.100", "libqb.so.0"):
            with contextlib.suppress(OSError):
                ctypes.CDLL(name)
        if _patch(library, "libqb") > 0:
            raise OSError("libqb does not call connect() of the C library")
        for name in _CLIENT_LIBRARIES:
            _patch(library, name)
    except OSError as error:
        raise Error(f"this process cannot be moved to a node: {error}; use Node.run or Node.spawn") from None
