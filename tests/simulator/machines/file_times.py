"""Changes files in the working directory in many ways, and checks which of their times have moved, and where to."""

import ctypes
import mmap
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

libc = ctypes.CDLL(None)
libc.fopen.restype = ctypes.c_void_p
NAMES = {"a": "st_atime", "m": "st_mtime", "c": "st_ctime"}


def check(name, change, moved, path="d/file", within=0.001):
    before = os.lstat(path) if os.path.lexists(path) else None
    # Two short sleeps around the change keep the simulator's marks from giving the exact time.
    time.sleep(7)
    time.sleep(0.01)
    began = time.time()
    change()
    ended = time.time()
    time.sleep(0.02)
    time.sleep(50)
    after = os.lstat(path)
    for letter, field in NAMES.items():
        shown = getattr(after, field)
        if letter in moved:
            assert began - 0.001 < shown < ended + within, (name, field, shown - began)
        elif letter != "a":
            assert shown == getattr(before, field), (name, field, "has moved")
    assert os.lstat(path) == after, (name, "a second look differs")


def shell(command):
    return lambda: subprocess.run(["sh", "-c", command], check=True)


def store():
    with mmap.mmap(fd, 1) as memory:
        memory[0] = 1


# With lose_writes the simulator reads each directory and symbolic link, which moves its atime.
check("mkdir", lambda: os.mkdir("d"), "mc", "d")
check("create", lambda: os.close(os.open("d/file", os.O_CREAT)), "amc")
check("open", lambda: os.close(os.open("d/file", os.O_CREAT)), "")
check("open", lambda: os.close(os.open("d/file", os.O_CREAT)), "", "d")
fd = os.open("d/file", os.O_RDWR)
check("write", lambda: os.write(fd, b"x"), "mc")
check("write again", lambda: os.write(fd, b"x"), "mc")
check("empty write", lambda: os.write(fd, b""), "")
check("pwrite", lambda: os.pwrite(fd, b"x", 0), "mc")
check("writev", lambda: os.writev(fd, [b"x", b"y"]), "mc")
check("pwritev", lambda: os.pwritev(fd, [b"x", b"y"], 0), "mc")
check("O_TRUNC", lambda: os.close(os.open("d/file", os.O_WRONLY | os.O_TRUNC)), "mc")
check("truncate", lambda: os.truncate("d/file", 10), "mc")
check("ftruncate", lambda: os.ftruncate(fd, 20), "mc")
check("copy", lambda: shutil.copyfile(sys.argv[0], "d/file"), "mc")
check("mmap", store, "mc", within=0.1)
check("chmod", lambda: os.chmod("d/file", 0o640), "c")
check("fchmod", lambda: os.fchmod(fd, 0o600), "c")
check("chown", lambda: os.chown("d/file", os.getuid(), -1), "c")
check("utime", lambda: os.utime("d/file"), "amc")
check("futimens", lambda: os.utime(fd), "amc")
check("touch", shell("touch d/file"), "amc")
check("touch -a", shell("touch -a d/file"), "ac")
check("flush at exit", shell("getconf PAGESIZE >> d/file"), "mc")

stream = ctypes.c_void_p(libc.fopen(b"d/file", b"a"))
check("full buffer", lambda: libc.fputs(b"x" * 100_000, stream), "mc")
check("fflush", lambda: libc.fflush(stream), "mc")
libc.setlinebuf(stream)
check("line buffer", lambda: libc.fputs(b"line\n", stream), "mc")
check("no line", lambda: libc.fputs(b"rest", stream), "")
check("fclose", lambda: libc.fclose(stream), "mc")
check("fopen", lambda: libc.fopen(b"d/stream", b"w"), "amc", "d/stream")

check("link", lambda: os.link("d/file", "link"), "c")
check("symlink", lambda: os.symlink("file", "d/symlink"), "mc", "d/symlink")
check("entry by open", pathlib.Path("d/new").touch, "mc", "d")
check("entry by mkdir", lambda: os.mkdir("d/directory/"), "mc", "d")
check("entry by mkstemp", lambda: tempfile.mkstemp(dir="d"), "mc", "d")
check("entry by rename", lambda: os.rename("link", "d/link"), "mc", "d")
check("rename away", lambda: os.rename("d/link", "link"), "mc", "d")
check("unlink", lambda: os.unlink("d/new"), "mc", "d")
check("rmdir", lambda: os.rmdir("d/directory"), "mc", "d")
check("rm", shell("cd d; rm stream"), "mc", "d")

for date in -86_400, 10**9, time.time() - 0.5, time.time() + 10**6:
    nanoseconds = int(date * 10**9)
    os.utime("d/file", ns=(nanoseconds, nanoseconds))
    check("chmod after utime", lambda: os.chmod("d/file", 0o640), "c")
    status = os.stat("d/file")
    assert (status.st_atime_ns, status.st_mtime_ns) == (nanoseconds, nanoseconds), date
    assert int(subprocess.check_output(["stat", "-c", "%Y", "d/file"])) == nanoseconds // 10**9, "statx"
