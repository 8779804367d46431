//! Programs print the same without Quorate, in plain virtual time, in turns, and with stalls.

use std::process::{Command, Output};
use std::sync::LazyLock;

use indoc::{formatdoc, indoc};
use quorate_testkit::command::{errors, executable, finish, printed, spawn};
use quorate_testkit::{Requirements, Shell, Suite};

use super::ways::build;

const SEEDED: &str = "schedule = 'seeded'";

static PROGRAM: LazyLock<String> = LazyLock::new(|| build("as_on_linux", "as_on_linux", &[]));

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of("cc flock /usr/bin/python3");
    let lines = include_str!("as_on_linux.c").lines();
    for case in lines.filter_map(|line| line.strip_circumfix("\tCASE(", ");")) {
        suite.test_with(case, &needs, move || compare(&[&PROGRAM, case]));
    }
}

/// Runs a program under the usual limit of open files; in a cluster if there are keys for a scenario.
fn run(keys: Option<&str>, program: &[&str]) -> Output {
    let shell = Shell::new("linux");
    let mut command = Command::new("sh");
    command.args(["-ec", "ulimit -Sn 1024; exec \"$@\"", "sh"]);
    if let Some(keys) = keys {
        let scenario = formatdoc! {"
            {keys}
            cluster.nodes = 1
            expect.allow = ['no-connection']
        "};
        shell.write("s.toml", scenario);
        command.args([
            executable(),
            "run",
            "-q",
            "--timeout=200",
            "--scenario=s.toml",
            "--",
        ]);
    }
    finish(spawn(command.args(program).current_dir(shell.directory())))
}

/// A seeded run puts the time, the node and the program before each line.
fn without_labels(output: &Output) -> String {
    let bare = |line: &str| match line.split_once(": ") {
        Some((label, text)) if label.contains("  node 1  ") => text.to_owned(),
        _ => line.to_owned(),
    };
    printed(output).split_inclusive('\n').map(bare).collect()
}

fn compare(program: &[&str]) {
    let expected = printed(&run(None, program));
    assert_ne!(expected, "");
    for keys in [
        "schedule = 'plain'",
        SEEDED,
        indoc! {"
            schedule = 'seeded'
            stalls = true"},
    ] {
        let output = run(Some(keys), program);
        assert_eq!(without_labels(&output), expected, "{keys}");
        assert!(!errors(&output).contains("out of turn"), "{output:?}");
    }
}

#[quorate_testkit::test("cc flock /usr/bin/python3")]
fn bash_locks_any_descriptor() {
    let script = r#"read -t 0.01 <> <(:)
        for fd in 200 960 961; do
            eval "exec $fd>lock$fd"; flock $fd; flock -n lock$fd true; echo $fd $?
        done"#;
    compare(&["bash", "-c", script]);
}

#[quorate_testkit::test("cc flock /usr/bin/python3")]
fn wait_inside_c_library_is_reported() {
    let output = run(Some(SEEDED), &[&PROGRAM, "fscanf"]);
    assert!(
        output.status.success() && errors(&output).contains("ran out of turn"),
        "{output:?}"
    );
}

#[quorate_testkit::test("cc flock /usr/bin/python3")]
fn slow_start_keeps_turns_and_spinning_is_reported() {
    // CPU time in /proc is the real one.
    let script = "import _thread, sys\n\
        has_run = []\n\
        _thread.start_new_thread(has_run.append, (True,))\n\
        while not has_run and int(open('/proc/self/schedstat').read().split()[0]) < float(sys.argv[1]) * 1e9:\n\
        \tsum(range(500_000))\n\
        print(has_run)";
    let after = |seconds| run(Some(SEEDED), &["/usr/bin/python3", "-c", script, seconds]);
    let slow = after("0.6");
    assert_eq!(without_labels(&slow), "[]\n");
    assert!(!errors(&slow).contains("out of turn"), "{slow:?}");
    let spinning = after("30");
    assert!(
        errors(&spinning).contains("its other threads run out of turn"),
        "{spinning:?}"
    );
}
