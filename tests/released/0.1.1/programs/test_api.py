"""In this release, the block of a node supplies libncssdk to the test's own process."""

import ctypes

CALLBACK = ctypes.CFUNCTYPE(None, *[ctypes.c_uint32] * 5)


def test_ncssdk_in_own_process_gets_epochs(cluster):
    seen = []
    callback = CALLBACK(lambda handle, epoch, members, failed, master: seen.append(members))
    handle = ctypes.c_uint32()
    with cluster.node(1):
        sdk = ctypes.CDLL("libncssdk.so.1")
        assert sdk.NCS_Register(b"released", callback, ctypes.byref(handle)) == 0
    try:
        assert sdk.NCS_Lock(handle, b"job", 3) == 0
        cluster.kill(3)
        cluster.wait_idle()
        assert seen[-1] == 0b011
    finally:
        sdk.NCS_Deregister(handle)
