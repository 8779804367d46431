"""Prints the uptime and the boot's id, if all ways to read the one and to wait for it agree."""

import ctypes
import pathlib
import signal
import threading
import time
import uuid

uptime = time.monotonic()
info = (ctypes.c_long * 16)()
ctypes.CDLL(None).sysinfo(info)
in_proc = float(pathlib.Path("/proc/uptime").read_text().split()[0])
for other in time.clock_gettime(time.CLOCK_BOOTTIME), info[0], in_proc:
    assert abs(other - uptime) <= 1, (other, uptime)

# Both wait until an absolute time of CLOCK_MONOTONIC.
time.sleep(1)
threading.Event().wait(2)
assert 3 <= time.monotonic() - uptime < 3.01

boot = uuid.UUID(pathlib.Path("/proc/sys/kernel/random/boot_id").read_text().strip())
assert boot.version == 4
print(int(uptime), boot, flush=True)
signal.pause()
