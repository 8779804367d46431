//! A worker that crashes while its parent continues.

use indoc::indoc;

use super::{SEEDED, inputs};

const COMPILE: &str = "cc worker.c -o worker";
const RUN: &str = "ulimit -c 0; quorate run -q --scenario s.toml";
const SCENARIO: &str = indoc! {"
    cluster.nodes = 1
    expect.allow = ['no-connection']
"};

#[quorate_testkit::test("cc")]
fn only_crash_of_worker_causes_warning() {
    let shell = inputs(COMPILE);
    shell.expect(
        "ulimit -c 0; quorate run -q -- ./worker null",
        0,
        &["a worker's crash"],
    );
    for schedule in ["", SEEDED] {
        shell.write("s.toml", format!("{schedule}\n{SCENARIO}"));
        for (end, warning) in [
            ("null", "crash with SIGSEGV (worker on node 1"),
            ("unawaited", "crash with SIGSEGV (worker on node 1"),
            ("abort", "crash with SIGABRT (worker on node 1"),
            ("overflow", "crash with SIGSEGV (a child process on node 1"),
        ] {
            let output = shell.expect(&format!("{RUN} -- ./worker {end}"), 0, &[warning]);
            assert_eq!(output.lines().count(), 1, "{output}");
        }
        for end in ["exit", "killed", "aborted", "raises-again"] {
            assert_eq!(
                shell.expect(&format!("{RUN} -- ./worker {end}"), 0, &[]),
                ""
            );
        }
    }
}

#[quorate_testkit::test("cc")]
fn expected_crash_causes_no_warning() {
    let shell = inputs(COMPILE);
    shell.write("s.toml", SCENARIO.replace(']', ", 'worker-crash']"));
    assert_eq!(
        shell.expect(&format!("{RUN} -- ./worker abort"), 0, &[]),
        ""
    );
    shell.write("s.toml", format!("{SCENARIO}expect.exit_code = 134"));
    for program in ["./worker parent", "sh -c './worker parent; exit $?'"] {
        assert!(
            !shell
                .expect(&format!("{RUN} -- {program}"), 0, &[])
                .contains("warning")
        );
    }
}

#[quorate_testkit::test("cluster user-namespaces")]
fn crash_on_real_node_causes_warning() {
    let shell = inputs(COMPILE);
    shell.write("s.toml", SCENARIO);
    shell.expect(
        &format!("{RUN} --real -- ./worker null"),
        0,
        &["a worker's crash"],
    );
}
