"""Python: the interpreter ends threads that enter it while it exits, also in the library's callbacks."""

import ctypes
import subprocess
import sys
import threading
import time

HANDLE, U64, U32 = ctypes.c_uint64, ctypes.c_uint64, ctypes.c_uint32
NOTIFY = ctypes.CFUNCTYPE(None, HANDLE, U64, U32, U32, ctypes.c_void_p)
CS_OK, CS_TRACK_CURRENT, CS_DISPATCH_ALL = 1, 1, 2
RUNS = 10

library = ctypes.CDLL("libvotequorum.so.8")


class Callbacks(ctypes.Structure):
    _fields_ = [("quorum", NOTIFY), ("expected_votes", ctypes.c_void_p), ("nodelist", ctypes.c_void_p)]


def connect(notify):
    callbacks, handle = Callbacks(quorum=notify), HANDLE()
    assert library.votequorum_initialize(ctypes.byref(handle), ctypes.byref(callbacks)) == CS_OK
    return handle


def dispatch_for_ever(handle):
    while True:
        library.votequorum_trackstart(handle, U64(0), CS_TRACK_CURRENT)
        library.votequorum_dispatch(handle, CS_DISPATCH_ALL)


def exit_during_dispatch():
    notify = NOTIFY(lambda *arguments: None)
    for _ in range(4):
        threading.Thread(target=dispatch_for_ever, args=(connect(notify),), daemon=True).start()
    time.sleep(0.05)
    sys.exit(7)


def check(holds, what):
    print("ok" if holds else "not ok", what, flush=True)


def exception_in_callback():
    def fail(*arguments):
        raise ValueError("raised in a callback")

    notify = NOTIFY(fail)
    handle = connect(notify)
    sys.unraisablehook = lambda unraisable: None
    assert library.votequorum_trackstart(handle, U64(0), CS_TRACK_CURRENT) == CS_OK
    check(library.votequorum_dispatch(handle, CS_DISPATCH_ALL) == CS_OK, "exception in a callback")
    check(library.votequorum_finalize(handle) == CS_OK, "close afterwards")


if sys.argv[1:] == ["exit"]:
    exit_during_dispatch()
with open("/proc/self/maps") as maps:
    print("library:", next(line.split()[-1] for line in maps if "libvotequorum" in line), file=sys.stderr)
exception_in_callback()
runs = [subprocess.run([sys.executable, __file__, "exit"]).returncode for _ in range(RUNS)]
check(runs == [7] * RUNS, f"exit status while threads dispatch: {set(runs)}")
