"""Random operations on files, judged after a power cut by the rules of quorate-scenario(5).

    random_files.py write SEED    runs on a node, and stores what may be left in the shared directory
    random_files.py judge KEPT    compares that with each node's directory, and counts the files that lost data
"""

import contextlib
import ctypes
import mmap
import os
import pickle
import random
import sys
import time
from pathlib import Path

SECTOR = 512
NAMES = ["a", "b", "c", "d/e", "d/f"]
LIBC = ctypes.CDLL(None)


class File:
    """A file is recognised by its number, which is in its permissions."""

    def __init__(self, fd, number):
        self.fd, self.number, self.attribute = fd, number, None
        self.versions, self.lengths = [b""], {0}
        os.fchmod(fd, 0o600 | number)
        with contextlib.suppress(OSError):
            os.setxattr(fd, "user.number", b"%d" % number)
            self.attribute = b"%d" % number

    def changed(self):
        self.versions.append(os.pread(self.fd, 1 << 20, 0))
        self.lengths.add(len(self.versions[-1]))

    def synced(self):
        self.versions, self.lengths = self.versions[-1:], {len(self.versions[-1])}

    def judge(self, path):
        content = path.read_bytes()
        assert len(content) in self.lengths, f"{path} has {len(content)} bytes, and not one of {sorted(self.lengths)}"
        versions = [version.ljust(len(content), b"\0") for version in self.versions]
        for start in range(0, len(content), SECTOR):
            sector = content[start : start + SECTOR]
            if not any(version.startswith(sector, start) for version in versions):
                for at, byte in enumerate(sector, start):
                    assert any(version[at] == byte for version in versions), f"{path} has lost byte {at}"
        assert self.attribute is None or os.getxattr(path, "user.number") == self.attribute
        return content != self.versions[-1]


class Node:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.files, self.names, self.states = [], {}, [{}]

    def size(self):
        return 1 + self.random.randrange(self.random.choice([100, 3000, 100_000]))

    def create(self, _):
        name = self.random.choice(NAMES)
        if name in self.names:
            return
        is_unnamed = self.random.random() < 0.3
        fd = os.open(".", os.O_TMPFILE | os.O_RDWR) if is_unnamed else os.open(name, os.O_CREAT | os.O_RDWR)
        file = File(fd, len(self.files))
        self.files.append(file)
        self.write(file)
        if is_unnamed:
            self.random.choice([os.fsync, LIBC.syncfs])(fd)
            file.synced()
            os.link(f"/proc/self/fd/{fd}", name, src_dir_fd=fd)
        self.names[name] = file.number

    def write(self, file):
        length = len(file.versions[-1])
        start = self.random.choice([length, length, self.random.randint(0, length), length + 5000])
        end = start + os.pwrite(file.fd, self.random.randbytes(self.size()), start)
        # The length on the disk follows the writeback, also through a hole that a later write fills.
        file.lengths.update(range(length // SECTOR * SECTOR + SECTOR, end, SECTOR))
        file.changed()

    def write_mapping(self, file):
        if file.versions[-1]:
            with mmap.mmap(file.fd, 0) as mapping:
                mapping[self.random.randrange(len(mapping))] ^= 0xFF
            file.changed()

    def write_synchronously(self, file):
        self.sync(file)
        fd = os.open(f"/proc/self/fd/{file.fd}", os.O_WRONLY | os.O_DSYNC | self.random.choice([0, os.O_APPEND]))
        self.random.choice([os.write, LIBC.dprintf])(fd, b"%d" % self.random.getrandbits(64))
        file.changed()
        file.synced()

    def resize(self, file):
        path = f"/proc/self/fd/{file.fd}"
        ways = [
            lambda: os.ftruncate(file.fd, self.size()),
            lambda: os.truncate(path, self.size()),
            lambda: os.open(path, os.O_WRONLY | os.O_TRUNC),
            lambda: os.posix_fallocate(file.fd, 0, self.size()),
        ]
        self.random.choice(ways)()
        file.changed()

    def sync(self, file):
        os.fsync(file.fd)
        file.synced()
        self.states.clear()

    def sync_directory(self, _):
        os.fsync(os.open(".", os.O_RDONLY))
        self.states.clear()

    def rename(self, _):
        old, new = self.random.choice(sorted(self.names)), self.random.choice(NAMES)
        if new not in self.names and self.random.random() < 0.3:
            os.link(old, new)
            self.names[new] = self.names[old]
        elif self.names.get(new) == self.names[old]:
            os.unlink(old)
            del self.names[old]
        else:
            os.rename(old, new)
            self.names[new] = self.names.pop(old)

    def play(self):
        os.mkdir("d")
        # Many names, and syncs of a large file, are kept in other ways.
        if self.random.random() < 0.5:
            for number in range(70):
                Path(f"other{number}").touch()
            for size in [30 << 20] + [1 << 20] * 3 + [200_000] * 8:
                os.truncate("other0", size)
                os.fsync(os.open("other0", os.O_RDONLY))
        os.fsync(os.open(".", os.O_RDONLY))
        operations = [self.create, self.write, self.write, self.write_mapping, self.resize, self.sync, self.rename] * 3
        operations += [self.write_synchronously, self.sync_directory]
        for _ in range(self.random.randrange(5, 40)):
            if self.names:
                self.random.choice(operations)(self.files[self.random.choice(sorted(self.names.values()))])
            else:
                self.create(None)
            self.states.append(dict(self.names))

    def judge(self, directory):
        found = {name: (directory / name).stat().st_mode & 0o77 for name in NAMES if (directory / name).exists()}
        assert found in self.states, f"{directory} has {found}, and not one of {self.states}"
        return sum(self.files[number].judge(directory / name) for name, number in found.items())


if sys.argv[1] == "write":
    os.chdir(os.environ["QUORATE_NODE_DIR"])
    node = Node(f"{sys.argv[2]} {os.environ['QUORATE_NODE']}")
    node.play()
    Path(os.environ["QUORATE_SHARED_DIR"], Path.cwd().name).write_bytes(pickle.dumps(node))
    time.sleep(1000)
else:
    directories = sorted(Path(sys.argv[2]).glob("node*"))
    print(sum(pickle.loads((it.parent / "shared" / it.name).read_bytes()).judge(it) for it in directories))
