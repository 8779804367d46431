"""Changes more files than the ledger holds without its overflow, after more time than its marks cover."""

import mmap
import os
import pathlib
import time

os.chdir(os.environ["QUORATE_NODE_DIR"])
with open("mapped", "w+b", buffering=0) as file:
    file.write(b"x")
    for _ in range(10_000):
        time.sleep(1)
    began = time.time_ns()
    mmap.mmap(file.fileno(), 1)[0] = 1

times = {}
for number in range(20_000):
    path = pathlib.Path(str(number))
    path.touch()
    if number % 2:
        os.utime(path, (2**32, 2**32 + number))
    times[path] = path.stat().st_mtime_ns
time.sleep(100)
assert all(path.stat().st_mtime_ns == shown for path, shown in times.items())
assert 0 <= os.stat("mapped").st_mtime_ns - began < 10**8
