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
fn only_crash_of_worker_fails() {
    let shell = inputs(COMPILE);
    shell.expect(
        "ulimit -c 0; quorate run -q -- ./worker null",
        139,
        &["worker-crash"],
    );
    for schedule in ["schedule = 'plain'", SEEDED] {
        shell.write("s.toml", format!("{schedule}\n{SCENARIO}"));
        for (end, status, name) in [
            ("null", 139, "worker"),
            ("unawaited", 139, "worker"),
            ("abort", 134, "worker"),
            ("overflow", 139, "a child process"),
        ] {
            let message = format!("node 1: {name} was killed by");
            let output = shell.expect(&format!("{RUN} -- ./worker {end}"), status, &[&message]);
            assert_eq!(output.matches("was killed by").count(), 1, "{output}");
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
fn crash_on_real_node_fails() {
    let shell = inputs(COMPILE);
    shell.write("s.toml", SCENARIO);
    shell.expect(
        &format!("{RUN} --real -- ./worker null"),
        139,
        &["worker-crash"],
    );
}
