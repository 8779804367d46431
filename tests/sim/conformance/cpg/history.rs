//! A program on each node logs the same events in a real and a simulated cluster.

use std::ffi::OsStr;
use std::fmt::Write as _;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_testkit::command::{printed, unprivileged};
use quorate_testkit::compare::assert_same;
use quorate_testkit::{Cluster, Process, wait_until};

use super::{program, shared_scratch};
use crate::conformance::votequorum::without_rings;

/// A change of the cluster.
#[derive(Clone, Copy, Debug)]
enum Change {
    Kill(u32),
    Stop(u32),
    Up(u32),
    Partition(&'static [&'static [u32]]),
    Heal,
}

impl Change {
    fn real(self, cluster: &Cluster) {
        match self {
            Change::Kill(node) => cluster.node(node).kill(),
            Change::Stop(node) => cluster.node(node).stop(),
            Change::Up(node) => cluster.node(node).start(),
            Change::Partition(groups) => cluster.partition(groups),
            Change::Heal => cluster.heal(),
        }
    }

    /// A step of a scenario.
    fn step(self) -> String {
        match self {
            Change::Kill(node) => format!("kill = {node}"),
            Change::Stop(node) => format!("leave = {node}"),
            Change::Up(node) => format!("up = {node}"),
            Change::Partition(groups) => format!("partition = {groups:?}"),
            Change::Heal => "heal = true".to_owned(),
        }
    }
}

/// A change that happens when all programs on these nodes have printed these words.
type Step = (&'static [(u32, &'static str)], Change);

/// Three programs and the changes of their cluster. A program is a list of commands for
/// `tests/cpg/script.c`, separated by semicolons; `{1}` and `{2}` stand for named pipes.
struct History {
    scripts: [[&'static str; 2]; 3],
    steps: &'static [Step],
}

/// All join in order, and each sends a message after the previous one's. The first waits until the
/// second is connected, because connected programs receive ring changes of any join.
const JOIN: [&str; 3] = [
    "init; wait {1}; join g; until joined=1*/1; wake {1}; until joined=3/1; mcast one; \
     until three; big 2500000; until bytes=2500000",
    "init; wake {1}; wait {1}; await g; join g; until joined=2*/1; wake {2}; until joined=3/1; until one; \
     mcast two; until three; until bytes=2500000",
    "plain; wait {2}; join g; until joined=3*/1; until two; mcast three; until bytes=2500000; \
     say settled",
];

/// Dispatches until the node's corosync has ended. The first program waits for this one.
const UNTIL_DISCONNECTED: &str = "until disconnected; finalize; wake {2}";

const SETTLED: &[(u32, &str)] = &[(1, "settled"), (2, "settled"), (3, "settled")];

pub(super) fn membership_changes_deliver_same_events() {
    // Node 3 is killed and returns without its program; node 1 is alone in a partition, which heals;
    // the program on node 2 ends.
    let first = "names; all; one g; say settled; until left=3/3; until members=1,2; members g; \
        say killed; until members=1,2,3; say back; until left=2/3; until members=1; mcast alone; \
        until alone; members g; say cut off; until joined=2/4; until members=1,2,3; say healed; \
        mcast together; until left=2/5; leave g; until left=1*/2; wait {2}; finalize";
    let second = "say settled; until left=3/3; until members=1,2; say killed; until members=1,2,3; \
        say back; until left=1/3; until members=2,3; mcast duo; until duo; say cut off; \
        until joined=1/4; until members=1,2,3; say healed; until together";
    History {
        scripts: [
            [JOIN[0], first],
            [JOIN[1], second],
            [JOIN[2], UNTIL_DISCONNECTED],
        ],
        steps: &[
            (SETTLED, Change::Kill(3)),
            (&[(1, "killed"), (2, "killed")], Change::Up(3)),
            (
                &[(1, "back"), (2, "back")],
                Change::Partition(&[&[1], &[2, 3]]),
            ),
            (&[(1, "cut off"), (2, "cut off")], Change::Heal),
        ],
    }
    .compare();
}

/// A member's corosync stops cleanly.
pub(super) fn stopped_node_delivers_same_events() {
    History {
        scripts: [
            [
                JOIN[0],
                "say settled; until left=; until members=; wait {1}; wait {2}; finalize",
            ],
            [
                JOIN[1],
                "say settled; until left=; until members=; finalize; wake {1}",
            ],
            [JOIN[2], UNTIL_DISCONNECTED],
        ],
        steps: &[(SETTLED, Change::Stop(3))],
    }
    .compare();
}

impl History {
    fn compare(&self) {
        let program = program("script");
        let real = self.real(&program);
        let simulated = self.simulated(&program);
        for (node, (real, simulated)) in (1..).zip(real.iter().zip(&simulated)) {
            let [real, simulated] = [real, simulated].map(|text| without_rings(text));
            assert_same(&format!("node {node}"), &real, &simulated);
            assert!(!real.contains("no such word"), "{real}");
        }
    }

    /// The arguments of a node's program: commands, each with its argument if it has one.
    fn words(&self, node: usize, pipes: &[PathBuf; 2]) -> Vec<String> {
        let script = self.scripts[node].join("; ");
        let script = script
            .replace("{1}", &pipes[0].to_string_lossy())
            .replace("{2}", &pipes[1].to_string_lossy());
        script
            .split("; ")
            .flat_map(|command| command.splitn(2, ' '))
            .map(str::to_owned)
            .collect()
    }

    fn real(&self, program: &Path) -> [String; 3] {
        let cluster = Cluster::builder().nodes(3).start();
        let pipes = pipes(cluster.scratch().path());
        let mut programs = [0, 1, 2].map(|index| {
            let node = &cluster.nodes()[index];
            let log = cluster.scratch().path().join(format!("{index}.log"));
            let mut command = node.command(program).with_args(self.words(index, &pipes));
            command.stdout(File::create(&log).expect("it can be made"));
            (log, command.spawn().expect("it starts"))
        });
        for (marks, change) in self.steps {
            for (node, mark) in *marks {
                wait_said(&programs[*node as usize - 1].0, mark);
            }
            change.real(&cluster);
        }
        for (_, process) in &mut programs {
            wait_end(process);
        }
        programs.map(|(log, _)| fs::read_to_string(log).expect("text"))
    }

    fn simulated(&self, program: &Path) -> [String; 3] {
        let scratch = shared_scratch();
        let pipes = pipes(scratch.path());
        let scenario = scratch.path().join("scenario.toml");
        // A program ends when it has lost corosync.
        let allow = "[expect]\nallow = [\"lost-connection\"]\n";
        let mut text = format!("[cluster]\nnodes = 3\n{allow}");
        for (_, change) in self.steps {
            let _ = write!(text, "[[step]]\npace = \"idle\"\n{}\n", change.step());
        }
        fs::write(&scenario, text).expect("it can be written");
        let log = |index: usize| scratch.path().join(format!("{index}.log"));
        let start = ["--quiet", "--pace", "idle", "--scenario"].map(String::from);
        let mut arguments = [&start[..], &[scenario.display().to_string()]].concat();
        // The last program ends with its node, the first one at the end.
        for index in [2, 1, 0] {
            if index > 0 {
                arguments.extend(["--on".to_owned(), (index + 1).to_string()]);
            }
            let script = "exec \"$@\" > \"$0\"";
            let log = log(index).display().to_string();
            arguments.extend(["--", "sh", "-c", script, &log].map(String::from));
            arguments.push(program.display().to_string());
            arguments.extend(self.words(index, &pipes));
        }
        let arguments: Vec<_> = arguments.iter().map(OsStr::new).collect();
        printed(&unprivileged(&arguments));
        [0, 1, 2].map(|index| fs::read_to_string(log(index)).expect("text"))
    }
}

fn pipes(directory: &Path) -> [PathBuf; 2] {
    ["first", "second"].map(|name| {
        let path = directory.join(name);
        let made = Command::new("mkfifo")
            .args(["-m", "666"])
            .arg(&path)
            .status();
        assert!(made.expect("it runs").success());
        path
    })
}

fn wait_said(log: &Path, mark: &str) {
    let line = format!("say {mark} = CS_OK\n");
    wait_until(&line, || {
        let text = fs::read_to_string(log).expect("text");
        if text.contains(&line) {
            Ok(())
        } else {
            Err(text)
        }
    });
}

fn wait_end(process: &mut Process) {
    process
        .wait_for(quorate_testkit::wait::LIMIT)
        .expect("it ends");
}
