//! Histories that `quorate search` runs in a second, on two CPUs.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Instant;

use nix::sched::{CpuSet, sched_getaffinity, sched_setaffinity};
use nix::unistd::Pid;
use quorate_testkit::{CProgram, Requirements, Scratch, source_root};

use crate::files::children_time;
use crate::startup::quorate;

/// The argument that selects this measurement.
pub(crate) const MODE: &str = "search";

const CPUS: usize = 2;

/// A table.
pub(crate) fn measure() -> String {
    let all = sched_getaffinity(Pid::this()).expect("the affinity is readable");
    let mut two = CpuSet::new();
    let allowed = (0..CpuSet::count()).filter(|&cpu| all.is_set(cpu) == Ok(true));
    for cpu in allowed.take(CPUS) {
        two.set(cpu).expect("the CPU exists");
    }
    sched_setaffinity(Pid::this(), &two).expect("a process may use fewer CPUs");

    let mut text = String::from(
        "| three nodes of | histories a second | CPU time of a history |\n|---|---|---|\n",
    );
    let mut row = |name: &str, mut search: Command, runs: u32| {
        let (start, cpu) = (Instant::now(), children_time());
        let output = search
            .args(["--seed", "1", "--runs", &runs.to_string()])
            .output();
        let output = output.expect("quorate starts");
        let errors = String::from_utf8_lossy(&output.stderr);
        if !output.status.success() {
            // The other measurements have taken long.
            eprintln!("{name}: {errors}");
            text += &format!("| {name} | a run has failed | |\n");
            return;
        }
        let rate = f64::from(runs) / start.elapsed().as_secs_f64();
        let cpu = (children_time() - cpu) / f64::from(runs);
        writeln!(text, "| {name} | {rate:.1} | {cpu:.0} ms |").expect("a string can be extended");
    };
    let scratch = Scratch::new("search");
    prepare_replicated(scratch.path());
    row(
        "examples/replicated",
        search(scratch.path(), "replicated.toml"),
        200,
    );
    row(
        "the same without its invariant",
        search(scratch.path(), "plain.toml"),
        200,
    );
    if Requirements::of("pacemakerd").check().is_ok() {
        // In the fifth history Pacemaker sometimes starts its resource twice, and shrinking that takes half an hour.
        let directory = source_root().join("examples/pacemaker");
        row(
            "examples/pacemaker",
            search(&directory, "pacemaker.toml"),
            4,
        );
    }
    sched_setaffinity(Pid::this(), &all).expect("a process may use its CPUs again");
    text + &own_processes(scratch.path())
}

/// What the example's processes cost without Quorate, if they have nothing to do.
fn own_processes(directory: &Path) -> String {
    const STARTS: u32 = 200;
    let cpu_time = |words: &[&str]| {
        let mut command = Command::new(words[0]);
        command.args(&words[1..]).current_dir(directory);
        command.env_remove("LD_LIBRARY_PATH");
        let before = children_time();
        for _ in 0..STARTS {
            command.output().expect("the program starts");
        }
        (children_time() - before) / f64::from(STARTS)
    };
    let awk = cpu_time(&["awk", "-f", "safety.awk", "/dev/null"]);
    let service = cpu_time(&[&directory.join("replicated").to_string_lossy()]);
    format!(
        "\nWithout Quorate, one start of the invariant's `awk` takes {awk:.1} ms of CPU time, and one of the service {service:.1} ms.\n"
    )
}

fn search(directory: &Path, scenario: &str) -> Command {
    let mut command = quorate();
    // Cargo's directories would be searched for every library of every process.
    command.current_dir(directory).env_remove("LD_LIBRARY_PATH");
    command.args(["search", "--timeout", "300", "--scenario", scenario]);
    command
}

pub(crate) fn prepare_replicated(directory: &Path) {
    let program = CProgram::new("replicated")
        .source("examples/replicated/replicated.c")
        .source("examples/replicated/log.c")
        .flag("-Wno-unused-parameter")
        .link("cpg")
        .link("quorum");
    fs::copy(program.build(), directory.join("replicated")).expect("the program can be copied");
    for name in ["replicated.toml", "safety.awk", "progress.awk"] {
        let file = source_root().join("examples/replicated").join(name);
        fs::copy(file, directory.join(name)).expect("the example has this file");
    }
    let scenario = fs::read_to_string(directory.join("replicated.toml")).expect("it was copied");
    let plain = scenario.replace("\ninvariant =", "\n# invariant =");
    assert_ne!(plain, scenario, "the example has an invariant");
    fs::write(directory.join("plain.toml"), plain).expect("the scenario can be written");
}
