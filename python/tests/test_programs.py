"""`run` and `spawn` follow subprocess, in virtual time."""

import errno
import signal
import subprocess
from pathlib import Path
from subprocess import PIPE, STDOUT

import pytest

import quorate


@pytest.mark.parametrize(
    ("args", "options"),
    [
        (["sh", "-c", "echo out; echo err >&2; exit 3"], {"capture_output": True}),
        ("printf 'a\\r\\n'; echo b >&2", {"shell": True, "stdout": PIPE, "stderr": STDOUT, "text": True}),
        (["cat"], {"input": b"x" * 1_000_000, "stdout": PIPE, "timeout": 5}),
        (["true"], {"input": "x" * 1_000_000, "text": True}),
        (["sh", "-c", "kill -SEGV $$"], {}),
        (["other", "-c", "echo $0 $A; pwd"], {"executable": "sh", "env": {"A": "1"}, "cwd": "/", "stdout": PIPE}),
        (["false"], {"check": True}),
        (["absent"], {}),
        (["/etc/passwd"], {}),
        (["sh", "-c", "echo begun; exec sleep 100"], {"timeout": 2, "stdout": PIPE}),
    ],
    ids=range(10),
)
def test_run_matches_subprocess(cluster, args, options):
    def outcome(run):
        try:
            return vars(run(args, **options))
        except (OSError, subprocess.SubprocessError) as error:
            return type(error), str(error).split(" after ")[0], getattr(error, "stdout", None)

    assert outcome(cluster.node(1).run) == outcome(subprocess.run)


def test_program_has_host_name_of_its_node(cluster):
    names = [cluster.node(node).run(["uname", "-n"], stdout=PIPE, text=True).stdout for node in (1, 2)]
    assert names == ["node1\n", "node2\n"]


def test_output_has_lines_that_program_has_not_flushed(cluster):
    process = cluster.node(1).spawn(["grep", "-h", "^root", "/etc/passwd", "-"], stdin=PIPE)
    cluster.wait_idle()
    assert process.output.startswith("root:")


def test_run_ends_at_virtual_time_of_exit(cluster):
    start = cluster.time()
    cluster.node(1).run(["sleep", "3600.25"], check=True)
    assert cluster.time() - start == pytest.approx(3600.25)


def test_reading_a_pipe_advances_time(cluster):
    process = cluster.node(1).spawn("sleep 30; echo one; sleep 1000", shell=True, stdout=PIPE, text=True)
    assert process.stdout.readline() == "one\n"
    with pytest.raises(subprocess.TimeoutExpired):
        process.wait(10)
    process.terminate()
    assert process.wait() == -signal.SIGTERM


def test_captured_silence_takes_few_requests_and_no_extra_time(cluster, monkeypatch):
    connection, slices = type(cluster._connection), []
    advance = connection.advance
    monkeypatch.setattr(connection, "advance", lambda *words: slices.append(words) or advance(*words))
    start = cluster.time()
    result = cluster.node(1).run("sleep 300; head -c 500000 /dev/zero", shell=True, capture_output=True)
    assert len(result.stdout) == 500000
    assert cluster.time() - start == pytest.approx(300)
    assert 0 < len(slices) < 100


def test_computing_program_does_not_use_up_its_timeout(cluster):
    script = "import time\nwhile time.process_time() < 1.5: pass"
    cluster.node(1).run(["python3", "-c", script], timeout=600, check=True)


def test_daemon_follows_partition_and_heal(cluster):
    daemon = cluster.node(1).spawn(["./daemon", "state"])
    cluster.wait_until(lambda: "started" in Path("state").read_text())
    cluster.partition([1], [2, 3])
    cluster.wait_until(lambda: "stopped" in Path("state").read_text())
    cluster.heal()
    cluster.wait_until(lambda: daemon.output.count("service started") == 2)


def test_power_off_and_stop_kill_programs_and_their_daemons():
    with quorate.Cluster() as cluster:
        script = "(setsid sleep 1000000 &); sleep 1000000"
        first, second = (cluster.node(id).spawn(script, shell=True, stdout=PIPE) for id in (1, 2))
        cluster.power_off(1)
        # The pipe ends with the last process that has it.
        assert first.communicate(timeout=600) == (b"", None)
        assert (first.returncode, second.poll()) == (-signal.SIGKILL, None)
        pipe = open(f"/proc/self/fd/{second.stdout.fileno()}", "rb")  # noqa: SIM115
    with pipe:
        assert pipe.read() == b""
    assert not cluster._server.files.exists()
    assert not cluster._connection.directory.exists()


def test_disk_and_date_of_a_node_fail(cluster):
    one, two = cluster.node(1), cluster.node(2)
    cluster.clock_step(2, -30)
    dates = [int(node.run(["date", "+%s"], stdout=PIPE).stdout) for node in (one, two)]
    assert dates[0] - dates[1] == 30
    cluster.disk_error(1, errno.EIO, seconds=5)
    assert b"Input/output error" in one.run("env printf n >file", shell=True, cwd=one.directory, stderr=PIPE).stderr
    cluster.advance(5)
    cluster.lose_writes()
    one.run('cd "$QUORATE_NODE_DIR"; for n in $(seq 40); do printf n >$n; done; sync 1', shell=True, check=True)
    cluster.power_off(1)
    assert (one.directory / "1").read_text() == "n"
    assert sum(file.stat().st_size for file in one.directory.iterdir()) < 40


def test_gcov_has_data_of_program_that_runs_until_the_end():
    Path("counted.c").write_text(
        "#include <signal.h>\n#include <unistd.h>\nvoid stop(int number) {}\n"
        "int main(void) { signal(SIGTERM, stop); pause(); return sleep(1); }"
    )
    subprocess.run(["cc", "--coverage", "counted.c", "-o", "counted"], check=True)
    with quorate.Cluster() as cluster:
        cluster.node(1).spawn(["./counted"])
        cluster.node(2).spawn("trap '' TERM; sleep 1000", shell=True)
    assert "100.00%" in subprocess.getoutput("gcov counted.gcda")


@pytest.mark.parametrize("text", [False, True])
def test_communicate_returns_what_readline_has_left(cluster, text):
    def results(start):
        program = start(["printf", r"ready\nERROR\n"], stdout=subprocess.PIPE, text=text)
        program.wait()
        return program.stdout.readline(), program.communicate()

    assert results(cluster.node(1).spawn) == results(subprocess.Popen)
