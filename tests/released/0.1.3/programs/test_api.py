"""A program gets SIGTERM before its cluster ends."""

from pathlib import Path


def test_program_cleans_up_when_cluster_stops(cluster):
    cluster.node(1).spawn("trap 'touch ended; exit 0' TERM; touch began; while :; do sleep 1; done", shell=True)
    cluster.wait_until(Path("began").exists)
    cluster.stop()
    assert Path("ended").exists()
