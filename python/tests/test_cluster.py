"""Operations, errors, and the pytest plugin."""

import signal
from pathlib import Path

import pytest

import quorate

VOTEQUORUM_INFO_QDEVICE_MASTER_WINS = 512


def write_config(nodes, quorum=""):
    nodelist = "".join(f"node {{\nnodeid: {id}\nname: n{id}\nring0_addr: 10.0.0.{id}\n}}\n" for id in nodes)
    totem = "totem {\nversion: 2\ncluster_name: test\n}\n"
    quorum = f"quorum {{\nprovider: corosync_votequorum\n{quorum}\n}}\n"
    Path("corosync.conf").write_text(f"{totem}nodelist {{\n{nodelist}}}\n{quorum}")
    return Path("corosync.conf")


def settled(cluster):
    cluster.wait_idle()
    return cluster.node(1).status()


@pytest.mark.parametrize("pair", ["kill up", "leave up", "pause resume", "power_off power_on"])
def test_operation_removes_and_restores_node(cluster, pair):
    for name, members in zip(pair.split(), ([1, 2], [1, 2, 3])):
        getattr(cluster, name)(3)
        assert settled(cluster).members == members


@pytest.mark.cluster(nodes=5)
def test_links_votes_and_keys_change(cluster):
    cluster.link_down(2, 0)
    assert settled(cluster).members == [1, 3, 4, 5]
    cluster.link_up(2, 0)
    cluster.wait_idle()
    cluster.set_votes(2, 2, on=1)
    cluster.set_expected(1, 7)
    assert (settled(cluster).total_votes, settled(cluster).expected_votes) == (6, 7)
    for value, expected in (('ä "b"', 'test.key (str) = ä "b"\n'), (None, "")):
        cluster.set_key(1, "test.key", value)
        assert cluster.node(1).run(["corosync-cmapctl", "test."], capture_output=True).stdout.decode() == expected
    cluster.flow_control(1, 2, seconds=0.5)
    cluster.restart(4, 5)
    assert len(settled(cluster).members) == 5


def test_reload_adds_node(make_cluster):
    cluster = make_cluster(config=write_config([1, 2, 3]))
    cluster.reload(write_config([1, 2, 3, 4]))
    cluster.up(4)
    assert settled(cluster).members == [1, 2, 3, 4]
    assert cluster.node("n4").id == 4


def test_quorum_device_decides_between_halves(make_cluster):
    device = "device {\nmodel: net\nvotes: 1\nnet {\nhost: 10.0.0.9\nalgorithm: ffsplit\ntls: off\n}\n"
    heuristics = "heuristics {\nmode: on\nexec_check: /bin/true\n}\n}"
    cluster = make_cluster(config=write_config([1, 2], device + heuristics))
    cluster.partition([1], [2, "qnetd"])
    cluster.advance(120)
    assert [node.is_quorate() for node in cluster.nodes] == [False, True]
    cluster.heal()
    cluster.heuristics(2, False)
    cluster.advance(120)
    cluster.cut([1], [2], both_ways=True)
    cluster.advance(120)
    assert [node.is_quorate() for node in cluster.nodes] == [True, False]
    cluster.qnetd_down()
    cluster.wait_until(lambda: not cluster.node(1).is_quorate(), interval=1)
    cluster.qnetd_up()
    cluster.own_config(2, "corosync.conf")
    with pytest.raises(quorate.Error, match="--real"):
        cluster.packet_loss(1, 10)


def test_qdevice_methods_change_device(cluster):
    def device():
        cluster.wait_idle()
        return cluster.status()["nodes"][0]["qdevice"]

    cluster.qdevice_vote(1)
    assert device()["casts_vote"]
    cluster.qdevice_vote(1, False)
    assert not device()["casts_vote"]
    cluster.qdevice_master_wins(1)
    cluster.wait_idle()
    assert cluster.status()["nodes"][0]["flags"] & VOTEQUORUM_INFO_QDEVICE_MASTER_WINS
    cluster.qdevice_unregister(1)
    assert device() is None
    cluster.qdevice_vote(1)
    assert device()["alive"]
    cluster.qdevice_stop(1)
    assert not device()["alive"]


def test_ring_seq_raises_next_ring(cluster):
    cluster.ring_seq(1, 1000)
    cluster.kill(3)
    cluster.wait_idle()
    assert cluster.status()["nodes"][0]["ring"]["seq"] == 1004


def test_fault_applies_while_it_is_on(make_cluster):
    fault = "{ name = 'refuse', on = false, function = 'cmap_initialize', error = 'CS_ERR_ACCESS' }"
    Path("fault.toml").write_text(f"cluster.nodes = 3\nfault = [{fault}]")
    cluster = make_cluster(scenario="fault.toml")
    cluster.fault_on("refuse")
    assert cluster.node(1).run(["corosync-cmapctl"]).returncode != 0
    cluster.fault_off("refuse")
    assert cluster.node(1).run(["corosync-cmapctl"]).returncode == 0


def test_programs_of_scenario_are_signalled_and_started(make_cluster):
    program = f"[[program]]\nnodes = [1]\ncommand = ['{Path.cwd()}/daemon', '{Path.cwd()}/state']"
    Path("programs.toml").write_text(f"cluster.nodes = 3\n{program}")
    cluster = make_cluster(scenario="programs.toml")
    cluster.wait_connected(1)
    cluster.signal(1, signal.SIGKILL)
    cluster.wait_until(lambda: not cluster.status()["connections"])
    cluster.start_program(1)
    cluster.wait_connected(1)


def test_errors_name_their_cause(cluster):
    with pytest.raises(quorate.InvalidError, match="9"):
        cluster.kill(9)
    with pytest.raises(quorate.InvalidError, match="node 9"):
        cluster.node(9)
    with pytest.raises(quorate.StateError, match="1"):
        cluster.up(1)
    with pytest.raises(quorate.InvalidError, match=r"absent\.conf"):
        cluster.reload("absent.conf")
    with pytest.raises(quorate.InvalidError, match=r"absent\.conf"):
        quorate.Cluster(config="absent.conf")
    with pytest.raises(TimeoutError, match="60 s"):
        cluster.wait_until(Path("absent").read_text)


def test_failed_expectation_of_scenario_raises_at_stop():
    Path("wrong.toml").write_text("cluster.nodes = 3\n[[step]]\nkill = 3\nexpect = { node = 1, quorate = false }")
    with pytest.raises(quorate.Error, match=r"wrong\.toml"), quorate.Cluster(scenario="wrong.toml") as cluster:
        cluster.advance(60)


def test_failed_test_shows_seed_timeline_and_output(pytester):
    pytester.makepyfile("""
        def test_fails(cluster):
            cluster.node(2).spawn("echo $((6 * 7)); sleep 1000", shell=True)
            cluster.kill(3)
            cluster.wait_until(lambda: False)
    """)
    result = pytester.runpytest_subprocess("-n1", "--quorate-seed=77")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*--quorate-seed=77*", "*node 3*", "node 2: * runs", "    42"])


@pytest.mark.cluster(nodes=2, real=True)
def test_real_daemons(cluster):
    assert cluster.node(1).run(["corosync-quorumtool", "-s"]).returncode == 0
    cluster.leave(2)
    cluster.wait_until(lambda: not cluster.node(1).is_quorate())
    with pytest.raises(quorate.Error, match="real node"), cluster.node(1):
        pass
