import os


def test_loss(make_cluster):
    cluster = make_cluster(scenario=os.environ.get("SCENARIO"), allow=os.environ.get("ALLOW", "").split())
    program = cluster.node(1).spawn(os.environ["WORDS"].split())
    cluster.wait_connected(1)
    cluster.leave(3)
    cluster.wait_idle()
    if os.environ.get("RESTARTS"):
        cluster.restart(1)
        cluster.wait_idle()
    if os.environ.get("TIDIES"):
        program.terminate()
        program.wait()
