"""A test sees the first process of a daemon, as with subprocess."""

import signal


def test_run_returns_when_first_process_exits(cluster):
    cluster.node(1).run("(sleep 5; echo up > state; exit 1) > /dev/null 2>&1 &", shell=True, check=True, timeout=1)
    cluster.wait_until(lambda: open("state").read() == "up\n")


def test_process_is_the_program(cluster):
    process = cluster.node(1).spawn("echo $$; exec sleep 1000", shell=True)
    assert int(process.output) == process.pid
    process.kill()
    assert process.wait() == -signal.SIGKILL
