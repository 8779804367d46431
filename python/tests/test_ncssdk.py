"""libncssdk in the test's own process."""

import ctypes
import os
import subprocess
import sys

import pytest

CALLBACK = ctypes.CFUNCTYPE(None, *[ctypes.c_uint32] * 5)

HANGING_TEST = """
import ctypes

def test_hangs(cluster):
    cluster.pause(1)
    with cluster.node(1):
        ctypes.CDLL("libncssdk.so.1").NCS_Register(b"test", ctypes.CFUNCTYPE(None)(print), (ctypes.c_uint32 * 1)())
"""


@pytest.mark.parametrize("node", [1, 2])
def test_epochs_have_arrived_after_wait_idle(cluster, node):
    seen = []
    callback = CALLBACK(lambda handle, epoch, members, failed, master: seen.append(members))
    handle = ctypes.c_uint32()
    with cluster.node(node):
        sdk = ctypes.CDLL("libncssdk.so.1")
        assert sdk.NCS_Register(b"test", callback, ctypes.byref(handle)) == 0
    try:
        assert sdk.NCS_Lock(handle, b"job", 3) == 0
        for _ in range(500 if "QUORATE_LONG" in os.environ else 10):
            cluster.kill(3)
            cluster.wait_idle()
            assert seen[-2:] == [0b111, 0b011]
            cluster.up(3)
            cluster.wait_idle()
            assert seen[-2:] == [0b011, 0b111]
    finally:
        sdk.NCS_Deregister(handle)


def test_hang_is_explained_although_pytest_captures_output(tmp_path):
    (tmp_path / "test_hang.py").write_text(HANGING_TEST)
    command = ["timeout", "60", sys.executable, "-m", "pytest", "test_hang.py"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as test:
        message = test.stderr.readline()
        test.terminate()
    assert b"NCS_Register on node 1 does not return, because the node is paused" in message
