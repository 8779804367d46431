"""Every public item of the Python package, and the plugin's fixtures and marker."""

import signal
import subprocess

import pytest

import quorate


def test_nodes(cluster):
    assert cluster.seed == cluster.status()["seed"] == 7
    one = cluster.node("node1")
    assert isinstance(one, quorate.Node)
    assert [node.id for node in cluster.nodes] == [1, 2, 3]
    cluster.partition([1], [2, 3])
    assert cluster.step()
    assert cluster.wait_until(lambda: not one.is_quorate(), timeout=60, interval=1)
    for operation in [
        cluster.heal,
        lambda: cluster.cut(source=[1], to=[2, 3], both_ways=True),
        cluster.heal,
        lambda: cluster.kill(2, 3),
        lambda: cluster.ring_seq(node=3, seq=96),
        lambda: cluster.up(2, 3),
        lambda: cluster.restart(3),
        lambda: cluster.pause(3),
        lambda: cluster.resume(3),
        lambda: cluster.link_down(node=3, link=0),
        lambda: cluster.link_up(node=3, link=0),
        lambda: cluster.leave(3),
        lambda: cluster.power_off(2),
        lambda: cluster.power_on(2, 3),
        lambda: cluster.set_votes(node=1, votes=2, on=2),
        lambda: cluster.set_expected(node=1, votes=5),
        lambda: cluster.flow_control(1, 2, seconds=0.5),
        lambda: cluster.set_key(node=1, key="test.key", value="text"),
        lambda: cluster.do(step="set_key = { node = 1, key = 'test.key', delete = true }"),
    ]:
        operation()
        cluster.wait_idle(limit=600)
    status = one.status()
    assert isinstance(status, quorate.NodeStatus)
    assert (status.id, status.name, status.running) == (1, "node1", "up")
    assert (status.quorate, status.members, status.flags) == (True, [1, 2, 3], 2)
    assert (status.votes, status.total_votes, status.quorum) == (2, 4, 3)
    assert (status.expected_votes, status.highest_expected) == (5, 5)
    before = cluster.time()
    cluster.advance(seconds=2)
    assert cluster.time() == pytest.approx(before + 2)
    assert cluster.timeline() and "seed 7" in cluster.report()


@pytest.mark.cluster(scenario="scenarios/fault.toml")
def test_quorum_device(cluster):
    cluster.partition([1], [2, "qnetd"])
    cluster.wait_idle()
    assert cluster.node(2).is_quorate()
    for operation in [
        cluster.heal,
        cluster.qnetd_down,
        cluster.qnetd_up,
        lambda: cluster.heuristics(node=1, passes=False),
        lambda: cluster.own_config(node=1, file="scenarios/qnetd.conf"),
        lambda: cluster.reload(file="scenarios/qnetd.conf"),
        lambda: cluster.qdevice_vote(node=1, vote=True),
        lambda: cluster.qdevice_master_wins(node=1, allow=False),
        lambda: cluster.qdevice_stop(node=1),
        lambda: cluster.qdevice_unregister(node=2),
        lambda: cluster.fault_on(name="busy"),
        lambda: cluster.fault_off(name="busy"),
    ]:
        operation()
        cluster.wait_idle()


def test_programs_of_scenario(make_cluster):
    cluster = make_cluster(scenario="scenarios/served.toml")
    cluster.wait_connected(node=2, connections=1, limit=600)
    cluster.signal(node=2, signal=signal.SIGKILL, program="listener")
    cluster.wait_idle()
    cluster.start_program(node=2, program="listener")
    cluster.wait_connected(2)


@pytest.mark.cluster(nodes=2)
def test_programs(cluster):
    node = cluster.node(2)
    process = node.spawn(["sh", "-c", "echo started; exec ./listener"])
    assert isinstance(process, quorate.Process)
    cluster.wait_connected(2)
    assert (process.node, process.output) == (2, "started\n")
    with pytest.raises(subprocess.TimeoutExpired):
        process.wait(timeout=1)
    process.terminate()
    process.communicate(input=None, timeout=60)
    assert process.returncode == -signal.SIGTERM
    assert node.run(["cat"], input="text", capture_output=True, timeout=60, check=True, text=True).stdout == "text"
    with node:
        assert '"node": 2' in subprocess.check_output(["quorate", "status", "--json"], text=True)


def test_errors():
    options = ["--compat=corosync-3.1"]
    with quorate.Cluster(config="scenarios/corosync.conf", seed=1, real=False, options=options) as cluster:
        cluster.kill(3)
        for error, kind, call in [
            (quorate.StateError, quorate.Error, lambda: cluster.kill(3)),
            (quorate.InvalidError, ValueError, lambda: cluster.node(4)),
            (quorate.WaitTimeoutError, TimeoutError, lambda: cluster.wait_until(bool, timeout=1)),
        ]:
            assert issubclass(error, quorate.Error) and issubclass(error, kind)
            with pytest.raises(error):
                call()
        # Only real daemons can lose packets.
        assert callable(cluster.packet_loss)
        cluster.stop()
