"""The verdict on the programs of a test."""

import signal
from pathlib import Path

import pytest

import quorate

CRASH = "ulimit -c 0; kill -SEGV $$"


@pytest.mark.filterwarnings("error")
def test_crash_that_test_waits_for_is_silent():
    with quorate.Cluster() as cluster:
        assert cluster.node(1).spawn(CRASH, shell=True).wait() == -signal.SIGSEGV


@pytest.mark.filterwarnings("error")
def test_end_of_living_program_is_silent():
    with quorate.Cluster() as cluster:
        program = cluster.node(1).spawn(["sleep", "1000"])
        program.terminate()
        assert program.wait() == -signal.SIGTERM


def test_crash_that_nobody_has_seen_fails():
    with pytest.raises(quorate.Error), quorate.Cluster() as cluster:
        cluster.node(1).spawn(CRASH, shell=True)


@pytest.mark.filterwarnings("error")
def test_scenario_allows_crash_that_tidying_collects():
    Path("allowed.toml").write_text("cluster.nodes = 1\nexpect.allow = ['worker-crash']")
    with quorate.Cluster(scenario="allowed.toml") as cluster, cluster.node(1).spawn(CRASH, shell=True):
        pass
