//! The CPU time of seeded runs beside that of an earlier release, with lost writes, and with ten times as many nodes or programs.

use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;
use std::{env, fs};

use quorate_testkit::{CProgram, Scratch, source_root};

use crate::figures::median;
use crate::files::children_time;
use crate::startup::quorate;

/// The argument that selects this measurement.
pub(crate) const MODE: &str = "turns";

/// Names the command of the earlier release, which `make bench-sim` builds.
const EARLIER: &str = "QUORATE_EARLIER";

const ROUNDS: usize = 3;

/// Several tables.
pub(crate) fn measure() -> String {
    let scratch = Scratch::new("turns");
    let (here, pacemaker) = (scratch.path(), source_root().join("examples/pacemaker"));
    prepare_replicated(here);
    let build = |name: &str, library| {
        let program = CProgram::new(name).source(&format!("benches/simulation/{name}.c"));
        program.link(library).build()
    };
    let (timers, client) = (build("qb_timers", "qb"), build("client", "quorum"));
    let run = |program: &Path, nodes: u32, programs: u32| {
        let mut text = format!("[cluster]\nnodes = {nodes}\n[expect]\nallow = ['no-connection']\n");
        for number in 0..programs {
            text += &format!("[[program]]\nname = 'p{number}'\ncommand = [{program:?}]\n");
        }
        fs::write(here.join("test.toml"), text).expect("the scenario can be written");
        cpu_times(here, "run --quiet --scenario test.toml")
    };
    let search = |directory: &Path, name: &str, runs: u32| {
        let words = format!("search --timeout 300 --scenario {name}.toml --seed 1 --runs {runs}");
        cpu_times(directory, &words).map(|time| time / f64::from(runs))
    };

    let mut text =
        String::from("| three nodes | last release | now | ratio |\n|---|---|---|---|\n");
    // Writing to a string does not fail.
    for (name, [before, now]) in [
        (
            "a history of examples/pacemaker",
            search(&pacemaker, "pacemaker", 4),
        ),
        (
            "a history of examples/replicated",
            search(here, "replicated", 100),
        ),
        ("a minute of libqb's timers", run(&timers, 3, 1)),
    ] {
        let _ = writeln!(
            text,
            "| {name} | {before:.0} ms | {now:.0} ms | {:.2} |",
            now / before
        );
    }
    text += &cost_of_lost_writes(here);
    text += &cost_of_syncs(here);
    text += "\n| a minute of clients that call five times a second | factor of the last release | now |\n|---|---|---|\n";
    for (name, few, many) in [
        (
            "from 3 to 30 nodes",
            run(&client, 3, 1),
            run(&client, 30, 1),
        ),
        (
            "from 10 to 100 nodes",
            run(&client, 10, 1),
            run(&client, 100, 1),
        ),
        (
            "from 10 to 100 programs on a node",
            run(&client, 1, 10),
            run(&client, 1, 100),
        ),
    ] {
        let _ = writeln!(
            text,
            "| {name} | {:.1} | {:.1} |",
            many[0] / few[0],
            many[1] / few[1]
        );
    }
    text
}

/// The same histories of `examples/replicated`, which this directory has, without and with `lose_writes`.
fn cost_of_lost_writes(directory: &Path) -> String {
    let scenario =
        fs::read_to_string(directory.join("replicated.toml")).expect("the scenario was copied");
    fs::write(
        directory.join("losing.toml"),
        format!("lose_writes = true\n{scenario}"),
    )
    .expect("the scenario can be written");
    let commands = ["replicated", "losing"].map(|name| {
        let mut command = quorate();
        command.args(
            format!("search --timeout 300 --scenario {name}.toml --seed 1 --runs 100").split(' '),
        );
        command
    });
    let [without, with] = alternate(directory, commands).map(|time| time / 100.0);
    format!(
        "\n| three nodes | without `lose_writes` | with it | ratio |\n|---|---|---|---|\n\
         | a history of examples/replicated | {without:.0} ms | {with:.0} ms | {:.2} |\n",
        with / without
    )
}

/// How the cost of `lose_writes` grows with the number of synced records and files.
fn cost_of_syncs(directory: &Path) -> String {
    let store = CProgram::new("store")
        .source("benches/simulation/store.c")
        .build();
    let scenario = "lose_writes = true\ncluster.nodes = 1\nexpect.allow = ['no-connection']\n";
    fs::write(directory.join("store.toml"), scenario).expect("the scenario can be written");
    let mut text = String::from(
        "\n| synced with `lose_writes` | 1,000 | 10,000 | ratio |\n|---|---|---|---|\n",
    );
    for kind in ["records", "files"] {
        let commands = ["1000", "10000"].map(|count| {
            let mut command = quorate();
            command
                .args(["run", "--quiet", "--scenario=store.toml", "--"])
                .arg(&store)
                .args([kind, count]);
            command
        });
        let [few, many] = alternate(directory, commands);
        text += &format!(
            "| {kind} of 4 KiB | {few:.0} ms | {many:.0} ms | {:.1} |\n",
            many / few
        );
    }
    text
}

/// The command of the earlier release.
pub(crate) fn earlier() -> Command {
    Command::new(
        env::var_os(EARLIER).unwrap_or_else(|| panic!("{EARLIER} names the earlier command")),
    )
}

/// The CPU times of the earlier command and of this one.
fn cpu_times(directory: &Path, words: &str) -> [f64; 2] {
    let mut commands = [earlier(), quorate()];
    for command in &mut commands {
        command.args(words.split(' '));
    }
    alternate(directory, commands)
}

/// The medians of the CPU times of two commands that take turns, in milliseconds.
fn alternate(directory: &Path, mut commands: [Command; 2]) -> [f64; 2] {
    let mut times = [Vec::new(), Vec::new()];
    for _ in 0..ROUNDS {
        for (command, times) in commands.iter_mut().zip(&mut times) {
            command.current_dir(directory).env_remove("LD_LIBRARY_PATH");
            let before = children_time();
            let output = command.output().expect("quorate starts");
            assert!(output.status.success(), "{command:?}: {output:?}");
            times.push(children_time() - before);
        }
    }
    times.map(|times| median(&times))
}

fn prepare_replicated(directory: &Path) {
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
