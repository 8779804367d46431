//! The command's words for people, compared with the files in `snapshots`.
//!
//! After you have changed a message, run `INSTA_UPDATE=always cargo test --test output`, and read the difference in git.

use std::path::Path;
use std::process::Command;

/// Runs the command in the directory `inputs`, and shows it as a terminal would.
fn transcript(arguments: &str) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_quorate"))
        .args(shlex::split(arguments).unwrap())
        .current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/output/inputs"))
        .env("COLUMNS", "100")
        .output()
        .unwrap();
    let text = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
    let depends_on_machine = |line: &str| {
        [
            "a second",
            "shrinking: ",
            "replaying: ",
            "corosync runs on this machine",
        ]
        .iter()
        .any(|part| line.contains(part))
            && line.starts_with("quorate: ")
    };
    let text: String = text
        .split_inclusive('\n')
        .filter(|line| !depends_on_machine(line))
        .collect();
    format!("$ quorate {arguments}\n{text}[{}]", output.status)
}

macro_rules! snapshots {
    ($($name:ident: $arguments:literal,)+) => {$(
        #[test]
        fn $name() {
            insta::with_settings!({ omit_expression => true }, { insta::assert_snapshot!(transcript($arguments)) });
        }
    )+};
}

snapshots! {
    help: "--help",
    run_help: "run -h",
    search_help: "search -h",
    check_healthy_cluster: "check --other-machine three.conf",
    check_node_down: "check --other-machine --down pve3 three.conf",
    check_edit_in_stages: "check --other-machine moved.conf --from three.conf",
    check_edit_with_node_down: "check --other-machine --down pve1 moved.conf --from three.conf",
    run_unknown_node: "run --node 4 -- true",
    run_wrong_expectation: "run -q --scenario minority.toml",
    run_failed_program: "run -q --pace idle -- false",
    run_program_never_connects: "run -q --scenario crash.toml --stop-at-end -- sleep 1000",
    run_no_program_connects: "run -q --node all -- sleep 1000",
    run_failed_invariant: "run -q --scenario crash.toml --invariant 'echo two leaders; exit 1'",
    search_failure_without_steps: "search --seed 1 -- false",
    search_program_never_connects: "search --seed 1 --runs 2 --operations partition -- sleep 1000",
}
