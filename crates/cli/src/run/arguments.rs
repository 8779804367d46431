//! The arguments of `quorate run`.

use std::borrow::Cow;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use quorate_engine::{Compat, NodeId};
use quorate_sim::LogEvent;
use quorate_sim::replay::{Deviation, Replay, replay};
use quorate_sim::scenario::Scenario;

use crate::cluster_arguments::ClusterArguments;
use crate::confinement::Confinement;
use crate::values::{self, NodeNames};

/// Run programs in a simulated cluster.
///
/// Needs no corosync daemon, no root and no network. Programs are connected to their node through
/// QUORATE_RUN_DIR and LD_PRELOAD, so those linked with corosync's own libraries work unmodified. The
/// programs start when all nodes have formed a cluster, unless a scenario says otherwise.
#[derive(Debug, clap::Args)]
#[command(after_help = HELP)]
pub(crate) struct Arguments {
    #[command(flatten)]
    pub(super) cluster: ClusterArguments,
    /// Replay a recording made by `quorate record`
    #[arg(long, value_name = "FILE", conflicts_with_all = ["nodes", "config", "scenario", "seed"])]
    replay: Option<PathBuf>,
    /// The node of the program [default: the first, or the recorded one]
    #[arg(long, value_name = "NODE")]
    node: Option<String>,
    /// Run another program on these nodes; its command ends at the next --on or --
    #[arg(long, value_name = "NODE> -- <COMMAND")]
    on: Option<String>,
    /// How virtual time advances [default: idle with a scenario or a recording, otherwise real]
    #[arg(long, value_enum)]
    pace: Option<Pace>,
    /// Send SIGTERM to the programs when the scenario is over and they are idle
    #[arg(long)]
    pub(super) stop_at_end: bool,
    /// Terminate the programs after this much real time, as a failed expectation; a number is seconds
    #[arg(long, value_name = "TIME", value_parser = values::timeout)]
    pub(super) timeout: Option<Duration>,
    /// Write all events to a file, as JSON lines
    #[arg(long, value_name = "FILE")]
    pub(super) log: Option<PathBuf>,
    /// Run twice with --pace idle and compare the events
    #[arg(long)]
    pub(super) check_determinism: bool,
    /// Write the results as TAP 13
    #[arg(long, value_name = "FILE")]
    pub(super) tap: Option<PathBuf>,
    /// Write the results as JUnit XML
    #[arg(long, value_name = "FILE")]
    pub(super) junit: Option<PathBuf>,
    /// Do not print events
    #[arg(long, short)]
    pub(super) quiet: bool,
    #[command(flatten)]
    pub(super) confinement: Confinement,
    /// The caller has confined this process or warned, and reads the result from standard output
    #[arg(long, hide = true)]
    pub(super) in_search: bool,
    /// The program and its arguments
    #[arg(last = true, value_name = "PROGRAM")]
    words: Vec<OsString>,
}

const HELP: &str = "\
Pace:
  real  Virtual time passes with real time.
  idle  Programs run in virtual time: their clocks show it, and their timeouts expire by it. It stops
        while a program runs, and skips to the next event, step or timeout once every program is
        blocked: a minute of the cluster takes milliseconds.
  With both, a step with pace = \"idle\" runs when the cluster is idle and all programs have settled: they
  are blocked, and none has a timeout soon after the last change (see settle in quorate-scenario(5)).

Exit status:
  The program's exit status, or 128 + N if signal N ended it; 0 without a program, if the scenario
  expects this status, or if the program ended by the SIGTERM of --stop-at-end. If the program
  succeeds, but one given with --on fails: that one's status. A program with --on has not failed if
  it ended by that SIGTERM, with its node, or because the main program exited.
   64  invalid arguments
  123  an expectation did not hold, a quorum invariant was violated, two runs differed, or the
       simulation cannot reproduce the recording
  125  quorate itself failed, or the event log is incomplete
  126  a program cannot be executed
  127  a program was not found
  No process of a program outlives quorate, daemons that fork away included; see quorate(1).

Replay:
  A recording shows what the programs of one node saw. It does not tell whether a lost node was
  partitioned or restarted; quorate chooses what reproduces the recorded events. Recordings of
  corosync 3.1 often need --compat corosync-3.1.

Programs linked with libvotequorum of corosync 3.1 or older fail with CS_ERR_LIBRARY when a quorum
device unregisters, as with a newer corosync. --compat no-extra-info avoids that.

Examples:
  quorate run -- corosync-quorumtool -s
  quorate run --config corosync.conf --node 2 -- ./my_program
  quorate run --scenario split-brain.toml --pace idle --junit report.xml -- ./my_program
  quorate run --on 2 -- ./other --on 3 -- ./other -- ./my_program
  quorate run --scenario split-brain.toml --check-determinism
  quorate run --replay incident.jsonl --pace idle -- ./my_program";

/// How virtual time advances.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Pace {
    Real,
    Idle,
}

impl From<Pace> for quorate_control::Pace {
    fn from(pace: Pace) -> Self {
        match pace {
            Pace::Real => Self::Real(1.0),
            Pace::Idle => Self::Idle,
        }
    }
}

/// A program and its node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Command {
    pub(super) node: NodeId,
    pub(super) words: Vec<OsString>,
}

/// What to run, after all files have been read.
#[derive(Debug)]
pub(super) struct Plan {
    pub(super) scenario: Scenario,
    /// The differences from a recording.
    pub(super) deviations: Vec<Deviation>,
    /// The main program first.
    pub(super) commands: Vec<Command>,
    /// The node of the main program.
    pub(super) node: NodeId,
}

impl Arguments {
    pub(super) fn pace(&self) -> Pace {
        let has_steps = self.cluster.has_scenario() || self.replay.is_some();
        let default = if has_steps { Pace::Idle } else { Pace::Real };
        self.pace.unwrap_or(default)
    }

    /// Reads the files and validates the arguments.
    pub(super) fn plan(&self) -> Result<Plan, String> {
        let (mut scenario, deviations, recorded) = match &self.replay {
            None => (self.cluster.scenario()?, Vec::new(), None),
            Some(file) => {
                let replay = self.read_recording(file)?;
                (replay.scenario, replay.deviations, Some(replay.node))
            }
        };
        let nodes = scenario.config.nodes();
        // A configuration without nodes is refused when it is read.
        let first = nodes.first().map_or(NodeId(1), |node| node.id);
        let names = NodeNames::of_config(&scenario.config);
        let named = self.node.as_ref().map(|word| names.node(word)).transpose();
        let named = named
            .map_err(|error| format!("--node {error}"))?
            .map(NodeId);
        let main = named.or(recorded).unwrap_or(first);
        let commands = commands(&self.words, main, self.on.as_deref(), &names)?;
        let named = named.map(|node| ("--node", node));
        let others = commands.iter().map(|command| ("--on", command.node));
        let others = others.filter(|(_, node)| *node != main);
        let added = scenario.added_nodes();
        for (option, node) in named.into_iter().chain(others) {
            if !nodes.iter().any(|known| known.id == node) && !added.contains(&node) {
                let reason = format!("node {node} is not in the cluster");
                return Err(format!("{option} {node}: {reason}"));
            }
        }
        if commands.is_empty() && !self.cluster.has_scenario() && recorded.is_none() {
            return Err("expected a program or a scenario; see --help".to_owned());
        }
        // The same in both runs of --check-determinism.
        scenario.date.get_or_insert_with(SystemTime::now);
        Ok(Plan {
            scenario,
            deviations,
            commands,
            node: main,
        })
    }

    fn read_recording(&self, file: &Path) -> Result<Replay, String> {
        let name = file.display().to_string();
        let lines = crate::files::read_recording(file)?;
        let mut compat = Compat::default();
        self.cluster.add_compat(&mut compat)?;
        let mut replay = replay(&name, &lines, compat).map_err(|error| error.to_string())?;
        let began = lines.iter().find_map(|line| match &line.record.event {
            LogEvent::Recording { began, .. } => humantime::parse_rfc3339(began).ok(),
            _ => None,
        });
        replay.scenario.date = began;
        Ok(replay)
    }
}

/// Splits the words after the first `--` into commands. `on` is the node of the first one, unless that is
/// the main program.
fn commands(
    words: &[OsString],
    main: NodeId,
    on: Option<&str>,
    names: &NodeNames,
) -> Result<Vec<Command>, String> {
    let mut others = Vec::new();
    let mut node = on.map(Cow::from);
    let mut rest = words;
    while let Some(here) = node {
        let end = rest.iter().position(|word| word == "--" || word == "--on");
        let (command, further) = rest.split_at(end.unwrap_or(rest.len()));
        if command.is_empty() {
            return Err(format!(
                "--on {here}: expected a command, as in --on {here} -- COMMAND"
            ));
        }
        for id in names.list(&here).map_err(|error| format!("--on {error}"))? {
            let (node, words) = (NodeId(id), command.to_vec());
            others.push(Command { node, words });
        }
        (node, rest) = match further {
            [] => (None, further),
            [on, number, dashes, rest @ ..] if on == "--on" && dashes == "--" => {
                (Some(number.to_string_lossy()), rest)
            }
            [on, ..] if on == "--on" => {
                return Err(
                    "--on: expected a node and a command, as in --on NODE -- COMMAND".to_owned(),
                );
            }
            [_, rest @ ..] => (None, rest),
        };
    }
    if rest.is_empty() {
        return Ok(others);
    }
    let words = rest.to_vec();
    let mut all = vec![Command { node: main, words }];
    all.extend(others);
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str, on: Option<u32>) -> Result<Vec<(u32, String)>, String> {
        let words: Vec<OsString> = text.split_whitespace().map(OsString::from).collect();
        let on = on.map(|node| node.to_string());
        let commands = commands(&words, NodeId(1), on.as_deref(), &NodeNames::default())?;
        let shown = commands.into_iter().map(|command| {
            let words = command.words.join(std::ffi::OsStr::new(" "));
            (command.node.0, words.into_string().unwrap())
        });
        Ok(shown.collect())
    }

    #[test]
    fn commands_are_split_at_on_and_dashes() {
        let is = |text: &str, on, expected: &[(u32, &str)]| {
            let expected: Vec<_> = expected
                .iter()
                .map(|(n, c)| (*n, (*c).to_owned()))
                .collect();
            assert_eq!(parse(text, on), Ok(expected), "{text}");
        };
        is("", None, &[]);
        is("a -- b --on 2 -- c", None, &[(1, "a -- b --on 2 -- c")]);
        is("a b", Some(2), &[(2, "a b")]);
        is("a b -- c -- d", Some(2), &[(1, "c -- d"), (2, "a b")]);
        let three = [(1, "c"), (2, "a"), (3, "b -x")];
        is("a --on 3 -- b -x -- c", Some(2), &three);
        is("a --on 3 -- b", Some(2), &[(2, "a"), (3, "b")]);
    }

    #[test]
    fn commands_without_program_or_node_are_refused() {
        for text in [
            "",
            "-- a",
            "a --on",
            "a --on 3",
            "a --on 3 b",
            "a --on x -- b",
            "a --on 3 --",
        ] {
            assert!(parse(text, Some(2)).is_err(), "{text}");
        }
    }
}
