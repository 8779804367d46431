"""Leads corosync's C libraries in this process to a node, although it was started without LD_PRELOAD.

The preload library is loaded privately, and the libraries' entries for `connect` in their global offset tables are
pointed at its `connect`. That stays so: outside of a `with node` block, QUORATE_RUN_DIR is unset and connections fail.
"""

from __future__ import annotations

import contextlib
import ctypes
import functools
import os
import re
from collections.abc import Iterator

from ._errors import Error

#: libqb connects for corosync's libraries. Quorate's replacements do it themselves.
_CONNECTING = re.compile(rb"(.*/)?lib(qb|votequorum|quorum|cmap|cfg|cpg|ncssdk)[-.][^/]*")

_DT_PLTRELSZ, _DT_STRTAB, _DT_SYMTAB, _DT_RELA, _DT_RELASZ, _DT_JMPREL = 2, 5, 6, 7, 8, 23
_RELA_SIZE = _SYMBOL_SIZE = 24
_RTLD_DI_LINKMAP = 2


class _LinkMap(ctypes.Structure):
    _fields_ = (
        ("base", ctypes.c_uint64),
        ("name", ctypes.c_char_p),
        ("dynamic", ctypes.c_void_p),
        ("next", ctypes.c_void_p),
    )


def _word(address: int) -> int:
    return ctypes.c_uint64.from_address(address).value


def _loaded() -> Iterator[_LinkMap]:
    process, address = ctypes.CDLL(None), ctypes.c_void_p()
    if process.dlinfo(ctypes.c_void_p(process._handle), _RTLD_DI_LINKMAP, ctypes.byref(address)) != 0:
        raise OSError("dlinfo failed")
    following = address.value
    while following:
        library = _LinkMap.from_address(following)
        yield library
        following = library.next


def _slots(library: _LinkMap, function: bytes) -> list[int]:
    """The addresses at which the dynamic linker stores the address of a function that the library calls."""
    tags, entry = {}, library.dynamic
    while tag := _word(entry):
        tags[tag] = _word(entry + 8)
        entry += 16

    def address(tag: int) -> int:
        # On some CPUs the dynamic linker leaves the section as it is in the file.
        return int(tags[tag] if tags[tag] >= library.base else tags[tag] + library.base)

    slots = []
    for table, size in ((_DT_JMPREL, _DT_PLTRELSZ), (_DT_RELA, _DT_RELASZ)):
        for offset in range(0, tags.get(size, 0), _RELA_SIZE):
            relocation = address(table) + offset
            symbol = address(_DT_SYMTAB) + (_word(relocation + 8) >> 32) * _SYMBOL_SIZE
            if ctypes.string_at(address(_DT_STRTAB) + ctypes.c_uint32.from_address(symbol).value) == function:
                slots.append(library.base + _word(relocation))
    return slots


@functools.cache
def _redirecting_connect(preload: str) -> int:
    # The library falls back to the value that the variable has now, so that must not be a node.
    before = os.environ.get("QUORATE_RUN_DIR")
    os.environ["QUORATE_RUN_DIR"] = "/nonexistent/outside-of-a-with-block"
    try:
        return ctypes.cast(ctypes.CDLL(preload, os.RTLD_LOCAL).connect, ctypes.c_void_p).value or 0
    finally:
        del os.environ["QUORATE_RUN_DIR"]
        os.environ.update({} if before is None else {"QUORATE_RUN_DIR": before})


def _store(slot: int, value: int) -> None:
    # This file also writes to pages that RELRO has made read-only.
    with open("/proc/self/mem", "r+b", buffering=0) as memory:
        os.pwrite(memory.fileno(), bytes(ctypes.c_uint64(value)), slot)


def redirect(preload: str) -> None:
    """Redirects the libraries that are loaded, and those that will use libqb. Raises unless all of them are."""
    try:
        connect = _redirecting_connect(preload)
        for name in ("libqb.so.100", "libqb.so.0"):
            with contextlib.suppress(OSError):
                ctypes.CDLL(name)
        for library in _loaded():
            if not (match := _CONNECTING.fullmatch(library.name or b"")):
                continue
            slots = _slots(library, b"connect")
            if match[2] == b"qb" and not slots:
                raise OSError(f"{os.fsdecode(library.name)} does not call connect() of the C library")
            for slot in slots:
                if _word(slot) != connect:
                    _store(slot, connect)
    except OSError as error:
        raise Error(f"this process cannot be moved to a node: {error}; use Node.run or Node.spawn") from None
