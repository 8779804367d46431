"""`with node`: the test's own process on a node."""

import ctypes
import os
import subprocess
import sys
import threading
import time

import pytest

import quorate
from quorate import _redirect

CS_OK = 1

# Loaded before any cluster exists, as a module under test does.
libquorum = ctypes.CDLL("libquorum.so.5")


def connect():
    handle = ctypes.c_uint64()
    result = libquorum.quorum_initialize(ctypes.byref(handle), None, ctypes.byref(ctypes.c_uint32()))
    return handle if result == CS_OK else None


def is_quorate(handle):
    quorate = ctypes.c_int()
    assert libquorum.quorum_getquorate(handle, ctypes.byref(quorate)) == CS_OK
    return quorate.value == 1


def test_ctypes_connects_to_node_of_innermost_block(cluster):
    with cluster.node(1):
        with cluster.node(2):
            second = connect()
        first = connect()
    assert connect() is None
    cluster.partition([1], [2, 3])
    cluster.wait_idle()
    assert (is_quorate(first), is_quorate(second)) == (False, True)


def test_polling_loop_sees_partition(cluster):
    with cluster.node(1):
        handle = connect()
        cluster.partition([1], [2, 3])
        for _ in range(1200):
            if not is_quorate(handle):
                return
            time.sleep(0.1)
    pytest.fail("still quorate")


def test_subprocess_runs_on_node_with_any_environment(cluster):
    before = dict(os.environ), subprocess.Popen.__init__
    with cluster.node(2):
        subprocess.run(["sleep", "0.1"], check=True)
        output = subprocess.check_output(["corosync-quorumtool", "-s"], env={"LC_ALL": "C"}, text=True)
        assert "Node ID:          2" in output
        assert cluster.node(3).run(["corosync-quorumtool", "-s"], capture_output=True).stdout.count(b"ID:          3")
    assert (dict(os.environ), subprocess.Popen.__init__) == before


def test_program_that_would_leave_the_cluster_raises(cluster):
    with cluster.node(1), pytest.raises(quorate.Error, match="out of the cluster"):
        os.posix_spawn("/bin/true", ["true"], {})


def test_failed_redirection_raises_before_the_block(cluster, monkeypatch):
    monkeypatch.setattr(_redirect, "_patch", lambda *_: 1)
    with pytest.raises(quorate.Error, match="libqb"), cluster.node(1):
        pytest.fail("the block runs")
    assert "QUORATE_RUN_DIR" not in os.environ


def test_block_of_second_thread_raises(cluster):
    raised = []

    def enter():
        with pytest.raises(quorate.Error, match="another thread") as error, cluster.node(2):
            pass
        raised.append(error)

    with cluster.node(1):
        thread = threading.Thread(target=enter)
        thread.start()
        thread.join()
    assert raised


BESIDE_COROSYNC = """
import ctypes, os, select, socket, subprocess, quorate, pytest

stand_in = socket.socket(socket.AF_UNIX)
stand_in.bind(b"\\0quorum".ljust(108, b"\\0"))
stand_in.listen()
initialize = ctypes.CDLL("libquorum.so.5").quorum_initialize
arguments = ctypes.byref(ctypes.c_uint64()), None, ctypes.byref(ctypes.c_uint32())
with quorate.Cluster() as cluster:
    with cluster.node(1):
        assert initialize(*arguments) == 1
        subprocess.run(["corosync-quorumtool", "-s"], env={}, check=True)
        pytest.raises(quorate.Error, os.system, "true")
    assert initialize(*arguments) != 1
assert not select.select([stand_in], [], [], 0)[0]
"""


def test_corosync_of_the_machine_is_not_reached():
    """A socket in a new network namespace stands in for it."""
    subprocess.run(["unshare", "--map-root-user", "--net", sys.executable, "-c", BESIDE_COROSYNC], check=True)


def test_subclass_of_popen_keeps_its_methods(cluster):
    class Checked(subprocess.Popen):
        def wait(self, timeout=None, expected=0):
            return super().wait(timeout) == expected

    class Limited(subprocess.Popen):
        def wait(self):
            return super().wait(60)

    with cluster.node(1):
        assert Checked(["false"]).wait(expected=1)
        assert Limited(["true"]).wait() == 0
