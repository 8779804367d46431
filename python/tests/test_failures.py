"""What fails a test or warns although its own assertions hold, and what a killed test leaves behind."""

import os
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

import quorate

CRASH = "kill -SEGV $$"


def test_crash_fails_the_test_itself(pytester):
    pytester.makepyfile(f"""
        import subprocess

        def test_spawned(cluster):
            cluster.node(1).spawn({CRASH!r}, shell=True).terminate()

        def test_in_block(cluster):
            with cluster.node(1):
                subprocess.Popen({CRASH!r}, shell=True)

        def test_collected(cluster):
            cluster.node(1).spawn({CRASH!r}, shell=True).wait()
            cluster.node(1).spawn({CRASH!r}, shell=True).poll()
            cluster.node(1).run({CRASH!r}, shell=True)

        def test_no_crash(cluster):
            cluster.node(1).spawn(["false"])
            cluster.node(1).spawn(["sleep", "1000"]).kill()
    """)
    result = pytester.runpytest_subprocess()
    result.assert_outcomes(failed=2, passed=2)
    result.stdout.fnmatch_lines(["*node 1: 'kill -SEGV $$' was killed by SIGSEGV*"])


@pytest.mark.parametrize("options", [{}, {"stderr": subprocess.DEVNULL}])
def test_sanitizer_report_raises_at_stop(options):
    Path("overflow.c").write_text("int pause(void); int main(int n, char **a) { n += 2147483647; pause(); return n; }")
    subprocess.run(["cc", "-fsanitize=undefined", "overflow.c"], check=True)
    with pytest.raises(quorate.Error, match="has a sanitizer's report"), quorate.Cluster() as cluster:
        cluster.node(1).spawn(["./a.out"], **options)


def test_sanitizer_report_of_daemon_raises_after_its_start_has_succeeded():
    Path("late.c").write_text("#include <unistd.h>\nint main(int n, char **a) { daemon(1, 0); return n + 2147483647; }")
    subprocess.run(["cc", "-w", "-fsanitize=undefined", "late.c"], check=True)
    with pytest.raises(quorate.Error, match="has a sanitizer's report"), quorate.Cluster() as cluster:
        cluster.node(1).run(["./a.out"], check=True)


def test_crash_of_daemon_precedes_failed_assertion(pytester):
    pytester.makepyfile(f"""
        def test_daemon(cluster):
            cluster.node(1).run(["setsid", "--fork", "sh", "-c", {CRASH!r}], check=True)
            assert not "consequence"
    """)
    result = pytester.runpytest_subprocess()
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["node 1: sh was killed by SIGSEGV*", "E*consequence*"])


def test_address_sanitizer_report_is_named_by_its_summary():
    Path("freed.c").write_text("#include <stdlib.h>\nint main(void) { char *p = malloc(1); free(p); return *p; }")
    subprocess.run(["cc", "-w", "-fsanitize=address", "freed.c"], check=True)
    with pytest.raises(quorate.Error, match="AddressSanitizer: heap-use-after-free"), quorate.Cluster() as cluster:
        cluster.node(1).spawn(["./a.out"], stderr=subprocess.DEVNULL)


def test_step_that_is_not_reached_warns():
    Path("late.toml").write_text("cluster.nodes = 3\nstep = [{ after = '1m', kill = 3 }]")
    with pytest.warns(quorate.NotExaminedWarning, match="1 step was not reached"):
        quorate.Cluster(scenario="late.toml").stop()


def test_killed_test_leaves_nothing():
    script = """
import os, quorate, signal
cluster = quorate.Cluster()
daemon = cluster.node(1).spawn(["sleep", "1000"], start_new_session=True)
print(cluster._server.files, cluster._connection.directory, f"/proc/{daemon.pid}/exe", flush=True)
os.killpg(0, signal.SIGKILL)
"""
    killed = subprocess.run([sys.executable, "-c", script], stdout=subprocess.PIPE, start_new_session=True, check=False)
    assert killed.returncode == -signal.SIGKILL
    deadline = time.monotonic() + 60
    while (left := list(filter(os.path.exists, killed.stdout.split()))) and time.monotonic() < deadline:
        time.sleep(0.01)
    assert not left


def test_crash_names_core_file():
    with pytest.raises(quorate.Error, match="SIGSEGV") as raised, quorate.Cluster() as cluster:
        cluster.node(1).spawn(f"ulimit -c $(ulimit -H -c); {CRASH}", shell=True)
    for core in Path.cwd().glob("core*"):
        assert f"its core file is {core}" in str(raised.value)


def test_real_daemons_skip_tests_that_need_the_simulation(pytester):
    pytester.makefile(".toml", faults="cluster.nodes = 1\nstep = [{ flow_control = { node = 1, for = '1s' } }]")
    pytester.makepyfile("""
        import pytest

        pytestmark = pytest.mark.cluster(nodes=1)

        @pytest.mark.cluster(scenario="faults.toml")
        def test_scenario(cluster):
            pass

        def test_operation(cluster):
            cluster.clock_step(1, 5)

        def test_block(cluster):
            with cluster.node(1):
                pass

        def test_mistake(cluster):
            cluster.kill(9)
    """)
    result = pytester.runpytest_subprocess("--quorate-real", "-rs")
    result.assert_outcomes(skipped=3, failed=1)
    result.stdout.fnmatch_lines(["SKIPPED*only the simulation can do*clock_step*"])


def test_connection_across_partition_takes_verdict():
    server = "import socket; s = socket.create_server(('127.0.0.1', 0)); print(s.getsockname()[1]); s.accept()"
    with pytest.raises(quorate.Error, match=r"node 1 called node 2.*uncut-traffic"), quorate.Cluster() as cluster:
        listener = cluster.node(2).spawn([sys.executable, "-c", server])
        cluster.wait_until(lambda: listener.output.endswith("\n"))
        cluster.partition([1], [2, 3])
        cluster.node(1).run(["bash", "-c", f": > /dev/tcp/127.0.0.1/{listener.output}"], check=True)


def test_own_network_is_cut_by_partition(tmp_path):
    scenario = tmp_path / "scenario.toml"
    scenario.write_text("own_network = true\ncluster.nodes = 3\n")
    call = [sys.executable, "-c", "import socket; socket.create_connection(('node2', 7000))"]
    with quorate.Cluster(scenario=scenario) as cluster:
        assert b"Connection refused" in cluster.node(1).run(call, capture_output=True).stderr
        cluster.partition([1], [2, 3])
        caller = cluster.node(1).spawn(call)
        cluster.advance(120)
        assert caller.poll() is None
        assert caller.wait() == 1
        assert "Connection timed out" in caller.output


def test_crash_that_only_tidying_has_collected_fails():
    with pytest.raises(quorate.Error, match=r"SIGSEGV.*worker-crash"), quorate.Cluster() as cluster:  # noqa: SIM117
        with cluster.node(1).spawn(CRASH, shell=True) as program:
            program.terminate()
    with pytest.raises(quorate.Error, match="SIGSEGV"), quorate.Cluster() as cluster, cluster.node(1):
        subprocess.Popen(CRASH, shell=True).terminate()


@pytest.mark.parametrize("in_block", [False, True])
@pytest.mark.parametrize(("end", "collect"), [("terminate", "wait"), ("kill", "communicate")])
def test_crash_fails_although_test_ends_and_collects_dead_program(in_block, end, collect):
    with pytest.raises(quorate.Error, match="SIGSEGV"), quorate.Cluster() as cluster, cluster.node(1):
        program = (subprocess.Popen if in_block else cluster.node(1).spawn)(CRASH, shell=True, stdout=subprocess.PIPE)
        getattr(program, end)()
        getattr(program, collect)()


@pytest.mark.parametrize("real", [False, True])
def test_sanitizer_report_fails_although_test_ends_and_collects_dead_program(real):
    Path("freed.c").write_text("#include <stdlib.h>\nint main(void) { char *p = malloc(1); free(p); return *p; }")
    subprocess.run(["cc", "-w", "-fsanitize=address", "freed.c"], check=True)
    with pytest.raises(quorate.Error, match="use-after-free"), quorate.Cluster(1, real=real) as cluster:
        program = cluster.node(1).spawn(["./a.out"])
        os.waitid(os.P_PID, program.pid, os.WEXITED | os.WNOWAIT)
        program.terminate()
        program.wait()


@pytest.mark.filterwarnings("error")
def test_stop_waits_for_program_beyond_its_own_limit(monkeypatch):
    monkeypatch.setattr("quorate._server._STOP_SECONDS", 2)
    Path("slow").write_text("trap 'sleep 5; touch stopped; exit' TERM; touch began; while :; do sleep 1; done")
    Path("slow.toml").write_text("cluster.nodes = 1\nprogram = [{ command = ['sh', 'slow'], stop_timeout = '2m' }]")
    with quorate.Cluster(scenario="slow.toml", options=["--pace=real"]) as cluster:
        cluster.wait_until(Path("began").exists)
    assert Path("stopped").exists()


@pytest.mark.filterwarnings("error")
def test_crash_that_test_has_asked_for_or_allowed_is_silent():
    with quorate.Cluster() as cluster, cluster.node(1):
        program = subprocess.Popen(CRASH, shell=True)
        assert program.wait() == subprocess.call(CRASH, shell=True) == -signal.SIGSEGV
        program.terminate()
        program.wait()
        polled = subprocess.Popen(CRASH, shell=True)
        polled.terminate()
        assert polled.poll() == -signal.SIGSEGV
        aborted = cluster.node(1).spawn(["sleep", "1000"])
        aborted.send_signal(signal.SIGABRT)
        cluster.wait_idle()
        aborted.kill()
        aborted.wait()
    Path("allowed.toml").write_text("cluster.nodes = 1\nexpect.allow = ['worker-crash']")
    with quorate.Cluster(scenario="allowed.toml") as cluster, cluster.node(1).spawn(CRASH, shell=True):
        pass


@pytest.mark.filterwarnings("error")
def test_errors_of_tools_and_other_programs_are_silent():
    with quorate.Cluster() as cluster:
        cluster.partition([1], [2, 3])
        cluster.wait_idle()
        for script in ("exec corosync-quorumtool -s", "corosync-quorumtool -s; exit 1", "exit 1"):
            cluster.node(1).spawn(script, shell=True)
        cluster.node(1).spawn("trap '' TERM; sleep 1000", shell=True)


def test_report_of_worker_fails_although_test_has_killed_its_master():
    Path("worker.c").write_text(
        "int fork(), pause(); int main(int n) { n += !fork() * 2147483647; return pause() + n; }"
    )
    subprocess.run(["cc", "-w", "-fsanitize=undefined", "worker.c"], check=True)
    with pytest.raises(quorate.Error, match="sanitizer's report"), quorate.Cluster() as cluster:
        master = cluster.node(1).spawn(["./a.out"])
        cluster.power_off(1)
        assert master.wait() == -signal.SIGKILL


def test_report_of_crashed_daemon_has_backtrace_and_syslog(pytester):
    pytester.makefile(
        ".c",
        late="""
        #include <syslog.h>
        #include <unistd.h>
        void renew(int *lease) { *lease = 1; }
        int main(void) { daemon(1, 0); syslog(LOG_ERR, "lease %s", "expired"); sleep(1); renew(0); }
        """,
    )
    subprocess.run(["cc", "-w", "-g", "late.c"], check=True)
    pytester.makepyfile("""
        def test_daemon(cluster):
            cluster.node(1).spawn(["./a.out"])
            cluster.advance(5)
    """)
    result = pytester.runpytest_subprocess()
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*was killed by SIGSEGV*", "*#0 renew at late.c:3", "*node 1: a.out: lease expired"])
    result.stdout.no_fnmatch_line("*ended with 0*")


def test_crash_in_xfail_test_is_its_expected_failure(pytester):
    pytester.makepyfile(f"""
        import pytest

        @pytest.mark.xfail(strict=True)
        def test_known(cluster):
            cluster.node(1).spawn({CRASH!r}, shell=True)
    """)
    result = pytester.runpytest_subprocess()
    result.assert_outcomes(xfailed=1)
    assert result.ret == 0


def test_options_apply_to_cluster_of_own_fixture(pytester):
    pytester.makepyfile("""
        import pytest, quorate

        @pytest.fixture(scope="module")
        def shared():
            with quorate.Cluster(nodes=1) as cluster:
                yield cluster

        def test_own(shared):
            assert shared.seed == 7
            shared.clock_step(1, 5)
    """)
    pytester.runpytest_subprocess("--quorate-seed=7").assert_outcomes(passed=1)
    pytester.runpytest_subprocess("--quorate-seed=7", "--quorate-real").assert_outcomes(skipped=1)


def test_command_of_other_version_is_refused_and_leaves_nothing(monkeypatch, tmp_path):
    own = quorate._control.VERSION
    monkeypatch.setattr(quorate._control, "VERSION", own + 1)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path / "files"))
    (tmp_path / "files").mkdir()
    with pytest.raises(quorate.Error, match=f"package has version {own + 1} .* cluster has version {own}; take"):
        quorate.Cluster()
    assert not list((tmp_path / "files").iterdir())


@pytest.mark.filterwarnings("error")
def test_client_that_cannot_finalize_on_paused_node_is_not_blamed():
    with quorate.Cluster() as cluster:
        cluster.node(1).spawn(["env", "--ignore-signal=TERM", "./daemon", "state"])
        cluster.pause(1)


def test_crash_while_stopping_shows_output_and_syslog():
    Path("stopper.c").write_text("""
        #include <signal.h>
        #include <stdio.h>
        #include <stdlib.h>
        #include <syslog.h>
        #include <unistd.h>
        void stop(int number) { puts("flushing"); syslog(LOG_ERR, "journal is corrupt"); abort(); }
        int main(void) { signal(SIGTERM, stop); pause(); }
    """)
    subprocess.run(["cc", "stopper.c"], check=True)
    with pytest.raises(quorate.Error, match=r"(?s)SIGABRT.*flushing.*journal is corrupt"), quorate.Cluster() as cluster:
        cluster.node(1).spawn(["./a.out"])


@pytest.mark.filterwarnings("error")
def test_daemon_of_shell_that_keeps_sigterm_gets_its_own():
    wrapper = ["sh", "-c", "trap : TERM; ./daemon state; true"]
    with quorate.Cluster() as cluster:
        cluster.node(1).spawn(wrapper)
    with quorate.Cluster() as cluster:
        cluster.node(1).spawn(wrapper)
        cluster.power_off(1)


def test_message_of_crashed_cluster_is_raised():
    cluster = quorate.Cluster(nodes=3)
    run_dir = Path(cluster.node(1).run(["printenv", "QUORATE_RUN_DIR"], capture_output=True, text=True).stdout.strip())
    assert run_dir.name == "node1"
    cluster.kill(1)
    shutil.rmtree(run_dir)
    with pytest.raises(quorate.Error, match="the cluster has crashed: open: No such file"):
        cluster.up(1)
    with pytest.raises(quorate.Error, match="No such file"):
        cluster.stop()
    assert not Path(f"{run_dir.parent}+crash").exists()
