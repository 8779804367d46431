//! Scenarios that run in the simulation and with `--real`: the files in `both`, and random ones.
//!
//! Their expectations hold on both back ends, and their programs print the same, on real daemons with either set of libraries. A scenario without programs gets a
//! [witness] on every node.

mod witness;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::PathBuf;

use indoc::{formatdoc, indoc};
use quorate_scenario::log::{LogEvent, Record};
use quorate_scenario::{DaemonState, Nodes, Scenario};
use quorate_search::histories::{BaseScenario, Generator, StepKind};
use quorate_testkit::command::{as_nobody, config, errors, executable, finish, spawn};
use quorate_testkit::compare::assert_same;
use quorate_testkit::random::is_long;
use quorate_testkit::{CProgram, Library, Requirements, Shell, Suite, source_root};

use super::votequorum::without_rings;

/// The programs of the scenarios: name, source below `tests`, libraries.
const PROGRAMS: [(&str, &str, &[&str]); 5] = [
    (
        "flood",
        "simulator/conformance/both/flood.c",
        &["cpg", "votequorum"],
    ),
    (
        "witness",
        "simulator/conformance/both/witness.c",
        &["cpg", "quorum"],
    ),
    ("cpg-script", "dropin/cpg/script.c", &["cpg"]),
    ("quorum-watch", "dropin/quorum/watch.c", &["quorum"]),
    (
        "votequorum-watch",
        "dropin/votequorum/watch.c",
        &["votequorum"],
    ),
];

/// The files that take a minute on real daemons. In the short form, only the simulation has to meet their expectations.
const SLOW: [&str; 2] = ["device-hangs", "renumber"];

/// The libraries of programs on real daemons, as directories. That of corosync's own does not exist.
const LIBRARIES: &[&str] = &["theirs", "ours"];

const NEEDS: &str = "user-namespaces dropin corosync corosync-qdevice corosync-qnetd ip cc \
    corosync/cpg.h corosync/quorum.h corosync/votequorum.h";

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of(
        "user-namespaces dropin corosync corosync-qdevice corosync-qnetd ip cc corosync/cpg.h corosync/quorum.h corosync/votequorum.h",
    );
    for file in files().filter(|file| file.extension().is_some_and(|end| end == "toml")) {
        let name = file.file_stem().unwrap_or_default().to_string_lossy();
        suite.test_with(&format!("file_{name}"), &needs, {
            let text = fs::read_to_string(&file).expect("text");
            let libraries: &[&str] = if is_long() || text.contains("[[program]]") {
                LIBRARIES
            } else if SLOW.contains(&&*name) {
                &[]
            } else {
                // The witness has our libraries in the random scenarios.
                &["theirs"]
            };
            move || agrees(&directory(), &text, libraries)
        });
    }
    for seed in 0..if is_long() { 20 } else { 2 } {
        suite.test_with(&format!("random_{seed}"), &needs, move || {
            let directory = directory();
            agrees(&directory, &random_scenario(&directory, seed), LIBRARIES);
        });
    }
}

fn files() -> impl Iterator<Item = PathBuf> {
    let entries = fs::read_dir(source_root().join("tests/simulator/conformance/both"));
    let entries = entries.expect("it is there").flatten();
    entries.map(|entry| entry.path())
}

/// The working directory of a scenario: a copy of `both`, the programs, and our libraries as `ours`.
fn directory() -> Shell {
    let shell = Shell::new("both");
    let path = shell.directory();
    fs::set_permissions(path, Permissions::from_mode(0o777)).expect("it is ours");
    for file in files() {
        fs::copy(&file, path.join(file.file_name().unwrap_or_default())).expect("a copy");
    }
    for (name, source, libraries) in PROGRAMS {
        let program = CProgram::new(name).source(&format!("tests/{source}"));
        let program = libraries.iter().fold(program, |it, name| it.link(name));
        symlink(program.build(), path.join(name)).expect("a link");
    }
    let ours = Library::Ours.find().expect("it is required");
    symlink(ours, path.join("ours")).expect("a link");
    shell
}

fn agrees(directory: &Shell, scenario: &str, libraries: &[&str]) {
    let has_programs = scenario.contains("[[program]]");
    let scenario = match has_programs {
        true => scenario.to_owned(),
        false => witness::added_to(directory, scenario),
    };
    let run = |directory: &Shell, daemons: &str, libraries: &str| {
        fs::write(directory.path("test.toml"), &scenario).expect("it can be written");
        let mut command = as_nobody(executable());
        command.env("LD_LIBRARY_PATH", directory.path(libraries));
        command.args(["run", daemons, "--scenario=test.toml", "--log=log.jsonl"]);
        let output = finish(spawn(command.current_dir(directory.directory())));
        let failure = |text: &str| {
            format!(
                "{daemons}, {libraries}: {text}\n{scenario}\n{}",
                errors(&output)
            )
        };
        assert!(output.status.success(), "{}", failure("the run fails"));
        let log = fs::read_to_string(directory.path("log.jsonl")).expect("a log");
        let record = |line| serde_json::from_str(line).expect("a record");
        let log = Vec::from_iter(log.lines().map(record));
        if has_programs {
            return printed(&log);
        }
        witness::summary(&log).unwrap_or_else(|error| {
            let text = format!("{error}\n{}", String::from_utf8_lossy(&output.stdout));
            panic!("{}", failure(&text))
        })
    };
    let simulated = run(directory, "--pace=idle", "theirs");
    assert!(simulated.lines().count() > 2, "{simulated}");
    std::thread::scope(|scope| {
        let start = |libraries| scope.spawn(move || run(&self::directory(), "--real", libraries));
        for real in Vec::from_iter(libraries.iter().copied().map(start)) {
            let real = real.join().expect("the scenario passes on real daemons");
            assert_same(&scenario, &real, &simulated);
        }
    });
}

#[quorate_testkit::test(NEEDS)]
fn late_witness_is_awaited() {
    let directory = directory();
    let witness = directory.path("witness");
    fs::rename(&witness, directory.path("late")).unwrap();
    fs::write(&witness, "test $QUORATE_NODE != 2 || sleep 3; exec ./late").unwrap();
    fs::set_permissions(&witness, Permissions::from_mode(0o755)).unwrap();
    // Only the simulation runs in this directory, so the real witnesses are in time.
    agrees(
        &directory,
        indoc! {"
            [cluster]
            config = 'three.conf'
            other_machine = true
            [[step]]
            leave = 3
        "},
        &["theirs"],
    );
}

/// If it does not, it is still quorate when it returns, and the others adopt its expected votes. Real daemons do either.
#[quorate_testkit::test(NEEDS)]
fn resumed_node_may_form_own_ring_first() {
    let shell = Shell::new("resumed");
    let scenario = formatdoc! {"
        schedule = 'seeded'
        step = [{{ leave = 2 }}, {{ pause = 4 }}, {{ set_expected = {{ node = 3, votes = 8 }} }},{{ resume = 4 }}, {{ partition = [[1, 4], [2, 3]], expect = [{{ node = 3, members = [3] }}] }}]
        [cluster]
        config = {:?}
        [expect]
        violations = 'any'", config(&shell, 4)};
    shell.write("s.toml", scenario);
    let last_state = |option: &str| {
        let script = format!(
            "quorate run {option} --scenario s.toml > out 2>&1 && grep -o 'node 3 .*quorate.*' out | tail -n 1"
        );
        shell.expect(&script, 0, &["1 members"])
    };
    let simulated = BTreeSet::from_iter((0..20).map(|seed| last_state(&format!("--seed {seed}"))));
    assert_eq!(simulated.len(), 2, "{simulated:?}");
    let real = last_state("--real");
    assert!(simulated.contains(&real), "{real} {simulated:?}");
}

/// The output of each program, without ring numbers. A program `NAME-ours` must have printed the same as `NAME`.
fn printed(log: &[Record]) -> String {
    let mut outputs = BTreeMap::<_, String>::new();
    for record in log {
        match &record.event {
            // corosync's libcpg prints this whenever the daemon is slower than the sender of a large message.
            LogEvent::Output { text, .. } if text.starts_with("sleep. counter=") => {}
            // It names the library's file, or is of a daemon.
            LogEvent::Output { program, text }
                if text.starts_with("library: ") || program == "syslog" => {}
            LogEvent::Output { program, text } => {
                *outputs.entry((record.node, &program[..])).or_default() += &format!("{text}\n");
            }
            _ => {}
        }
    }
    let mut all = String::new();
    for (&(node, program), text) in &outputs {
        if let Some(original) = program.strip_suffix("-ours") {
            assert_same(program, &outputs[&(node, original)], text);
        }
        all += &format!("{program} on {node:?}:\n{}", without_rings(text));
    }
    all
}

/// Each step of a random history expects the state in which it leaves the simulation.
fn random_scenario(directory: &Shell, seed: u64) -> String {
    let config = config(directory, 3 + seed as usize % 2);
    let mut text = formatdoc! {"
        [cluster]
        config = {config:?}
    "};
    let read = |name: &str| fs::read(name).map_err(|error| error.to_string());
    let base = BaseScenario::parse("base", &text, &read).expect("it is valid");
    let has_kind = |kind: &StepKind| {
        !kind.is_simulated_only() && (!kind.requires_programs() || *kind == StepKind::PowerOff)
    };
    let kinds = Vec::from_iter(StepKind::ALL.into_iter().filter(has_kind));
    let history = Generator::new(base, &kinds, 6).history(seed).to_toml();
    // The corosync.conf of a reload.
    let mut files: toml::Table = history.parse().expect("a history is TOML");
    files.retain(|key, _| key == "files");
    text += &files.to_string();
    let history = Scenario::parse("history", &history, &read).expect("it is valid");
    let mut cluster = quorate_cluster::player::start(&history).expect("it starts");
    text += indoc! {"
        [expect]
        violations = 'any'
    "};
    for operation in history.operations().take(6) {
        cluster.operate(operation).expect("it is possible");
        cluster.run_until_idle();
        writeln!(
            text,
            "[[step]]\n{operation}\nexpect = [\n{}]",
            expectations(&cluster)
        )
        .expect("a string grows");
    }
    text
}

fn expectations(cluster: &dyn Nodes) -> String {
    let of_node = |node| {
        let state = cluster.daemon_state(node).expect("it is a node");
        let votes = cluster
            .votequorum(node)
            .filter(|_| state == DaemonState::Up)
            .map(|own| {
                format!(
                    ", members = {:?}, votes = {}, expected = {}, quorum = {}, quorate = {}",
                    own.members, own.total_votes, own.expected_votes, own.quorum, own.quorate
                )
            });
        format!(
            "{{ node = {node}, state = '{state}'{} }},\n",
            votes.unwrap_or_default()
        )
    };
    cluster.ids().into_iter().map(of_node).collect()
}
