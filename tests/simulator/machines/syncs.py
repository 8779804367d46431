"""Checks which syncs take virtual time."""

import mmap
import os
import time


def takes_time(fd):
    began = time.monotonic()
    os.fsync(fd)
    return time.monotonic() - began > 0.001


os.chdir(os.environ["QUORATE_NODE_DIR"])
directory = os.open(".", os.O_RDONLY)
file = os.open("file", os.O_CREAT | os.O_RDWR)
memory = None
changes = {
    "append": lambda: os.write(file, b"abc"),
    "the same bytes again": lambda: os.pwrite(file, b"abc", 0),
    "mmap": lambda: memory.write_byte(1),
    "mmap again": lambda: memory.write_byte(2),
    "rename": lambda: os.rename("file", "renamed"),
}
for name, change in changes.items():
    change()
    assert name != "rename" or takes_time(directory)
    assert takes_time(file), name
    assert not takes_time(file) and not takes_time(directory), name
    memory = memory or mmap.mmap(file, 3)
    time.sleep(6)
    assert not takes_time(file), (name, "during a writeback")

os.write(file, b"def")
time.sleep(60)
assert not takes_time(file), "after a writeback"

deadline = time.monotonic() + 1
for _ in range(10_000):
    if time.monotonic() > deadline:
        break
    os.fsync(file)
assert time.monotonic() > deadline, "a loop of syncs has stopped time"
