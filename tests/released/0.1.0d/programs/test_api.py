"""The public items that this release adds to the Python package."""

import errno
import signal

import pytest

import quorate


def test_disks(cluster):
    node = cluster.node(1)
    write = ["sh", "-c", 'echo text > "$QUORATE_NODE_DIR/file" && sync "$QUORATE_NODE_DIR/file"']
    cluster.lose_writes()
    assert node.spawn(write).wait() == 0
    assert (node.directory / "file").read_text() == "text\n"
    cluster.lose_writes(on=False)
    cluster.disk_error(1, seconds=1)
    cluster.disk_error(1, "EIO", seconds=1)
    cluster.disk_error(node=1, error=errno.ENOSPC, seconds=3600)
    assert node.spawn(write).wait() != 0


def test_dates(cluster):
    def date(node):
        process = cluster.node(node).spawn(["date", "+%s"])
        process.wait()
        return int(process.output)

    cluster.clock_step(node=2, seconds=-86400.0)
    assert date(1) - date(2) > 80000


def test_device(make_cluster):
    cluster = make_cluster(config="scenarios/qnetd.conf")
    cluster.qdevice_hang(1)
    cluster.qdevice_hang(node=1, hangs=False)


def test_signal(cluster):
    process = cluster.node(1).spawn(["sleep", "3600"])
    process.send_signal(sig=signal.SIGKILL)
    assert process.wait() == -signal.SIGKILL


def test_unreached_steps():
    assert issubclass(quorate.NotExaminedWarning, UserWarning)
    with pytest.warns(quorate.NotExaminedWarning):
        quorate.Cluster(scenario="scenarios/device.toml").stop()


def test_needs_simulation():
    with pytest.raises(quorate.NeedsSimulationError) as raised:
        quorate.Cluster(real=True, options=["--pace=manual"])
    assert isinstance(raised.value, quorate.InvalidError)
    assert isinstance(raised.value, quorate.StateError)


def test_pace(make_cluster):
    make_cluster(options=["--pace=manual"])
