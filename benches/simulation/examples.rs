//! `make bench-network`: the time of the examples whose programs talk TCP, as a ratio to `--real`.

use std::process::Command;
use std::time::Instant;

use quorate_testkit::source_root;

use crate::startup::quorate;
use crate::{document, figures};

/// The argument that selects this measurement.
pub(crate) const MODE: &str = "examples";

/// Each example's directory, a program that it needs, and a script with a partition. The
/// script passes its arguments on to `quorate run`.
const EXAMPLES: [(&str, &str, &str); 3] = [
    (
        "redis",
        "redis-server",
        "cat redis.toml partition.toml | REPLICAS=2 quorate run --scenario - $*",
    ),
    (
        "sheepdog",
        "sheep",
        "cat sheepdog.toml steps/even-split.toml | quorate run --scenario - $*; test $? = 123",
    ),
    ("postgresql", "psql", "./run.sh sync partition $*"),
];

fn shell(example: &str, script: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.current_dir(source_root().join("examples").join(example));
    shell.env("QUORATE", quorate().get_program());
    shell.args(["-c", &format!("PATH=${{QUORATE%/*}}:$PATH; {script}"), "sh"]);
    shell
}

pub(crate) fn run() {
    let mut table = "| example | `--real` | simulated | ratio |\n|---|---|---|---|\n".to_owned();
    for (example, program, script) in EXAMPLES {
        let lookup = shell(example, &format!("command -v {program}")).output();
        if !lookup.is_ok_and(|it| it.status.success()) {
            eprintln!("{example} was not measured: {program} is not in PATH");
            continue;
        }
        let seconds = |options: &[&str]| {
            let start = Instant::now();
            let output = shell(example, script).args(options).output();
            let output = output.expect("a shell can be run");
            assert!(output.status.success(), "{}", output.stderr.escape_ascii());
            start.elapsed().as_secs_f64()
        };
        let (simulated, real) = (seconds(&["-q"]), seconds(&["-q", "--real"]));
        let [ratio, simulated, real] = [simulated / real, simulated, real].map(figures::digits);
        table += &format!("| {example} | {real} s | {simulated} s | {ratio} |\n");
    }
    println!("{table}");
    document::replace("network", &table);
}
