#!/usr/bin/env python3
"""Counts the messages of a CPG group, with threads and a helper process. Correct under every schedule.

A timer queues jobs. Workers send a numbered message and wait until the dispatcher has received it, or run a helper
that writes a snapshot. A violation prints a line and aborts.
"""

import ctypes
import itertools
import os
import queue
import signal
import subprocess
import threading
import time
from ctypes import CFUNCTYPE, byref, c_char, c_char_p, c_size_t, c_uint32, c_uint64, c_void_p

CS_OK, CS_ERR_TRY_AGAIN, CS_DISPATCH_ONE, CPG_TYPE_AGREED = 1, 6, 1, 2
SNAPSHOT = "{QUORATE_SHARED_DIR}/snapshot.{QUORATE_NODE}".format_map(os.environ)


class Name(ctypes.Structure):
    _fields_ = (("length", c_uint32), ("value", c_char * 128))


class Iovec(ctypes.Structure):
    _fields_ = (("base", c_char_p), ("length", c_size_t))


class State:
    lock = threading.Lock()
    members = total = last_received = 0


class Connection:
    lock = threading.Lock()  # serializes sends, and comes before State.lock
    handle = None
    numbers = itertools.count(1)


cpg = ctypes.CDLL("libcpg.so.4")
jobs = queue.Queue()
waiters = {}  # by the number of the message; under State.lock
node = c_uint32()  # of the dispatcher


def report(line):
    os.write(1, f"{line}\n".encode())


def violation(line):
    report(f"violation: {line}")
    os.abort()


@CFUNCTYPE(None, c_uint64, c_void_p, c_uint32, c_uint32, c_void_p, c_size_t)
def on_message(_handle, _group, sender, pid, data, size):
    number = int(ctypes.string_at(data, size))
    with State.lock:
        State.total += 1
        if (sender, pid) == (node.value, os.getpid()):
            if number <= State.last_received:
                violation("messages arrive in another order than that of their numbers")
            State.last_received = number
            if number in waiters:
                waiters[number].set()


@CFUNCTYPE(None, c_uint64, c_void_p, c_void_p, c_size_t, c_void_p, c_size_t, c_void_p, c_size_t)
def on_group(_handle, _group, _members, count, *_changes):
    with State.lock:
        State.members = count
    report(f"dispatcher: {count} members")


def retry(call, *arguments):
    while (result := call(*arguments)) == CS_ERR_TRY_AGAIN:
        time.sleep(0.5)
    return result == CS_OK


def run_dispatcher():
    callbacks = (c_void_p * 2)(ctypes.cast(on_message, c_void_p), ctypes.cast(on_group, c_void_p))
    while True:
        handle = c_uint64()
        if cpg.cpg_initialize(byref(handle), callbacks) == CS_OK:
            if retry(cpg.cpg_local_get, handle, byref(node)) and retry(cpg.cpg_join, handle, byref(Name(5, b"races"))):
                with Connection.lock:
                    Connection.handle = handle
                while cpg.cpg_dispatch(handle, CS_DISPATCH_ONE) in (CS_OK, CS_ERR_TRY_AGAIN):
                    pass
                with Connection.lock:
                    Connection.handle = None
                report("dispatcher: has lost corosync")
            cpg.cpg_finalize(handle)
        time.sleep(1)


def send(number):
    data = b"%d" % number
    return cpg.cpg_mcast_joined(Connection.handle, CPG_TYPE_AGREED, byref(Iovec(data, len(data))), 1)


def update(worker):
    answer = threading.Event()
    with Connection.lock:
        number = next(Connection.numbers)
        with State.lock:
            waiters[number] = answer
        sent = Connection.handle is not None and retry(send, number)
    answered = sent and answer.wait(3)
    with State.lock:
        del waiters[number]
    if answered and number % 8 == 0:
        report(f"worker {worker}: message {number} is back")
        jobs.put(snapshot)


def snapshot(worker):
    with State.lock:
        text = f"members {State.members}\nsum {State.total}\n"
    helper = subprocess.run(["tee", SNAPSHOT], input=text, stdout=subprocess.PIPE, text=True, check=False)
    if helper.returncode == 0:
        if helper.stdout != text:
            violation("the helper reports another snapshot")
        report(f"worker {worker}: snapshot with {text.splitlines()[1]}")


def run_worker(worker):
    while True:
        jobs.get()(worker)


def on_tick(tick):
    if jobs.empty():
        jobs.put(update)
        jobs.put(update)
    if tick % 10 == 0:
        report(f"timer: tick {tick}")
    threading.Timer(1, on_tick, [tick + 1]).start()


threading.excepthook = lambda failure: violation(repr(failure.exc_value))
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
threading.Thread(target=run_dispatcher).start()
for index in range(2):
    threading.Thread(target=run_worker, args=[index]).start()
threading.Timer(1, on_tick, [1]).start()
signal.sigwait([signal.SIGTERM])
os._exit(0)  # without cpg_finalize, which would wait for a frozen corosync
