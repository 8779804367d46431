#!/usr/bin/python3
"""Runs tests of CPython and GLib on a simulated node, in both schedules. Requires root.

    run.py QUORATE [NAME...]

A test may fail only if it also fails without Quorate, or if expected.txt says why. Each program runs as nobody in
namespaces of its own, so that it reaches no other process and no network.

Some tests crash their children on purpose. test_time calls clock_settime, of which the run warns.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

CPYTHON = """threading thread signal threadsignals select poll epoll selectors time subprocess fcntl os posix pty
    sched resource wait4 fork1 eintr queue.CQueueTest queue.PyQueueTest io.CSignalsTest socket.BasicTCPTest
    socket.TCPTimeoutTest socket.NonBlockingTCPTests socket.InterruptedRecvTimeoutTest
    socket.InterruptedSendTimeoutTest asyncio.test_locks asyncio.test_subprocess asyncio.test_unix_events
    multiprocessing_fork.WithProcessesTestCondition multiprocessing_fork.WithProcessesTestQueue
    multiprocessing_fork.WithProcessesTestSemaphore"""
GLIB = """asyncqueue cancellable cond contexts fileutils gsubprocess io-channel mainloop mappedfile once onceinit
    pollable private readwrite sleepy-stream socket socket-listener socket-service spawn-multithreaded
    spawn-singlethread task thread thread-pool timeout timer unix unix-fd"""
GLIB_DIRECTORY = Path("/usr/libexec/installed-tests/glib")

SCHEDULES = {"plain": "schedule = 'plain'", "seeded": "schedule = 'seeded'"}
AS_NOBODY = 'ip link set lo up; setpriv --reuid 65534 --regid 65534 --clear-groups "$@"; exit'
ISOLATED = ["unshare", "--net", "--pid", "--ipc", "--mount-proc", "--kill-child", "sh", "-ec", AS_NOBODY, "sh"]
LIMIT_SECONDS = 300


def run(quorate, schedule, name, command):
    """Returns the number of tests, the names of those that have failed, and the output. None stands for no Quorate."""
    with tempfile.TemporaryDirectory() as directory:
        os.chmod(directory, 0o777)
        if schedule:
            scenario = f"{SCHEDULES[schedule]}\ncluster.nodes = 1\nexpect.allow = ['no-connection', 'worker-crash']\n"
            Path(directory, "s.toml").write_text(scenario)
            command = [quorate, "run", "-q", f"--timeout={LIMIT_SECONDS}", "--scenario=s.toml", "--", *command]
        result = subprocess.run(
            [*ISOLATED, "timeout", "--signal=KILL", str(LIMIT_SECONDS + 20), *command],
            cwd=directory,
            env={"PATH": "/usr/bin:/usr/sbin", "HOME": directory, "LANG": "C.UTF-8"},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            errors="replace",
        )
    counts = re.findall(r"Ran (\d+) test", result.stdout) or [1]
    failed = re.findall(r"(?:FAIL|ERROR): \w+ \(([\w.]+)\)", result.stdout) or [name]
    return int(counts[-1]), set(failed if result.returncode else []), result.stdout


def judge(quorate, expected, name, command):
    """Prints the results of a program, and returns whether they are the expected ones."""
    is_right = True
    native = None
    for schedule in SCHEDULES:
        count, failed, output = run(quorate, schedule, name, command)
        listed = {test for test in failed if f"{schedule} {test}" in expected}
        unexpected = failed - listed
        if unexpected:
            native = native or run(quorate, None, name, command)
            unexpected -= native[1]
        report = f"{schedule:6} {name}: {count - len(failed)} of {count} pass"
        report += "".join(f"\n    fails without Quorate too: {test}" for test in failed - listed - unexpected)
        report += "".join(f"\n    FAILED: {schedule} {test}" for test in unexpected)
        print(report, *[output[-4000:]] * bool(unexpected), sep="\n", flush=True)
        is_right &= not unexpected
    return is_right


def judge_all(quorate, programs):
    expected = Path(__file__).with_name("expected.txt").read_text().splitlines()
    with tempfile.TemporaryDirectory() as directory, ThreadPoolExecutor(os.cpu_count()) as pool:
        os.chmod(directory, 0o755)
        copy = shutil.copy(quorate, directory)
        return all(list(pool.map(lambda name: judge(copy, expected, name, programs[name]), programs)))


if __name__ == "__main__":
    programs = {f"test_{name}": [sys.executable, "-m", "unittest", f"test.test_{name}"] for name in CPYTHON.split()}
    programs |= {name: [GLIB_DIRECTORY / name] for name in GLIB.split()}
    # Otherwise every test would fail with and without Quorate, and so be excused.
    for control in ["test_sched", "timer"]:
        _, failed, output = run(None, None, control, programs[control])
        if failed:
            sys.exit(f"{output}{control} fails without Quorate; run 'make check-outside' as root")
    sys.exit(not judge_all(sys.argv[1], {name: programs[name] for name in sys.argv[2:] or programs}))
