"""Changes more files than the ledger holds, and lets more time pass than its marks cover."""

import os
import pathlib
import time

os.chdir(os.environ["QUORATE_NODE_DIR"])
for _ in range(10_000):
    time.sleep(1)

began = time.time_ns()
pathlib.Path("first").touch()
pathlib.Path("set").touch()
os.utime("set", (2**32, 2**32))
time.sleep(0.05)
for number in range(30_000):
    pathlib.Path(str(number)).touch()
time.sleep(100)
assert 0 <= os.stat("first").st_mtime_ns - began < 10**8
assert os.path.getmtime("set") == 2**32
