//! `make bench-network`: the time of the examples whose programs talk TCP, as a ratio to `--real`.

use std::collections::BTreeMap;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{fs, thread};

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

/// Notes the CPU seconds of the main thread of each `quorate run` among `process` and its descendants.
fn sample_simulators(process: &str, used: &mut BTreeMap<String, f64>) {
    let read = |file: &str| {
        fs::read_to_string(format!("/proc/{process}/task/{process}/{file}")).unwrap_or_default()
    };
    if !read("cmdline").contains("quorate\0run\0") {
        let children = read("children");
        return children
            .split_whitespace()
            .for_each(|child| sample_simulators(child, used));
    }
    if let Some(Ok(nanoseconds)) = read("schedstat").split(' ').next().map(str::parse::<f64>) {
        used.insert(process.to_owned(), nanoseconds / 1e9);
    }
}

/// Returns the seconds that a command takes, and the CPU seconds of its simulator.
fn measure(command: &mut Command) -> (f64, f64) {
    let start = Instant::now();
    let child = command.stdout(Stdio::null()).spawn();
    let mut child = child.expect("a shell can be run");
    let mut used = BTreeMap::new();
    loop {
        if let Some(status) = child.try_wait().expect("the shell is a child") {
            assert!(status.success(), "{command:?}: {status}");
            return (start.elapsed().as_secs_f64(), used.values().sum());
        }
        sample_simulators(&child.id().to_string(), &mut used);
        thread::sleep(Duration::from_millis(20));
    }
}

pub(crate) fn run() {
    let mut table = String::from(
        "| example | `--real` | simulated | ratio | the simulator's share |\n|---|---|---|---|---|\n",
    );
    for (example, program, script) in EXAMPLES {
        let lookup = shell(example, &format!("command -v {program}")).output();
        if !lookup.is_ok_and(|it| it.status.success()) {
            eprintln!("{example} was not measured: {program} is not in PATH");
            continue;
        }
        let (simulated, own) = measure(shell(example, script).arg("-q"));
        let (real, _) = measure(shell(example, script).args(["-q", "--real"]));
        let share = 100.0 * own / simulated;
        let [ratio, simulated, real] = [simulated / real, simulated, real].map(figures::digits);
        table += &format!("| {example} | {real} s | {simulated} s | {ratio} | {share:.0} % |\n");
    }
    println!("{table}");
    document::replace("network", &table);
}
