//! A run says what it could not simulate, harms no machine, and lets ordinary programs pass.

mod machine;
mod network;
mod ordinary;
mod workers;

use quorate_testkit::Shell;

const SEEDED: &str = r#"schedule = "seeded""#;

/// A directory with the files of `inputs`, after this script has run in it.
fn inputs(script: &str) -> Shell {
    Shell::with_inputs("tests/simulator/limits/inputs", script)
}

/// As [`Shell::expect`], in namespaces that have no network and no privilege on the machine.
#[track_caller]
fn isolated(shell: &Shell, script: &str, status: i32, parts: &[&str]) -> String {
    shell.write(
        "isolated.sh",
        format!("ip link set lo up; mount -t tmpfs none /dev/shm\n{script}"),
    );
    let command = "unshare -rn --pid --mount-proc --kill-child bash -e isolated.sh";
    shell.expect(command, status, parts)
}
