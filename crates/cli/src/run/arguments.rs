//! Declares the arguments of `quorate run`, and turns them into a [`Plan`].
//!
//! Making the plan reads all files and finds all mistakes in the arguments, before any node or
//! program starts.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::bail;
use quorate_cluster::replay::{Deviation, Replay, replay};
use quorate_engine::Compat;
use quorate_programs::launch::Leftovers;
use quorate_programs::{Debugging, RunOptions, Spec, specs, validate_keep};
use quorate_scenario::log::LogEvent;
use quorate_scenario::{Allowed, NodeNames, Operation, Program, Scenario};
use quorate_schedule::start_date;
use quorate_search::find_text::RELEASE;

use super::debug::DebugArguments;
use crate::cluster_arguments::{ClusterArguments, LoadedScenario};
use crate::confinement::Confinement;
use crate::files::{named_by, validate_outputs};
use crate::program_arguments::{Placement, ProgramArguments};
use crate::property_arguments::PropertyArguments;
use crate::real_daemons::RealArguments;
use crate::value_parsers;

/// Run programs in a simulated cluster.
///
/// You need no corosync daemon, no root and no network. Your program needs no changes either: a preloaded
/// library connects it to its simulated node. The program starts once all nodes have formed a cluster, unless
/// your scenario says otherwise.
#[derive(Debug, clap::Args)]
#[command(after_help = crate::MORE_HELP, after_long_help = HELP)]
pub(crate) struct Arguments {
    #[command(flatten)]
    pub(crate) cluster: ClusterArguments,
    #[command(flatten)]
    pub(super) real: RealArguments,
    /// Replay a recording made by `quorate record`
    #[arg(long, value_name = "FILE", conflicts_with_all = ["nodes", "config", "scenario", "seed", "real"], help_heading = "Cluster")]
    replay: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) programs: ProgramArguments,
    /// How virtual time advances [default: idle with a scenario, a recording or several nodes, otherwise real]
    #[arg(
        long,
        value_enum,
        conflicts_with = "real",
        help_heading = "Cluster",
        hide_short_help = true
    )]
    pace: Option<Pace>,
    #[command(flatten)]
    pub(crate) properties: PropertyArguments,
    /// Save the nodes' files in this directory, as node1, node2, ... and shared
    #[arg(long, value_name = "DIRECTORY", help_heading = "Results")]
    pub(super) keep: Option<PathBuf>,
    /// Send SIGTERM to the programs when the scenario is over and they are idle
    #[arg(long, help_heading = "Programs")]
    stop_at_end: bool,
    /// Fail the run if it takes more than this much real time; a plain number means seconds
    #[arg(long, value_name = "TIME", value_parser = value_parsers::timeout, help_heading = "Programs")]
    pub(crate) timeout: Option<Duration>,
    /// Write all events to a file, as JSON lines
    #[arg(long, value_name = "FILE", help_heading = "Results")]
    pub(super) log: Option<PathBuf>,
    /// Run twice with --pace idle and compare the events
    #[arg(
        long,
        conflicts_with = "real",
        help_heading = "Debugging",
        hide_short_help = true
    )]
    check_determinism: bool,
    /// Write the results as TAP 13
    #[arg(
        long,
        value_name = "FILE",
        help_heading = "Results",
        hide_short_help = true
    )]
    pub(super) tap: Option<PathBuf>,
    /// Write the results as JUnit XML
    #[arg(long, value_name = "FILE", help_heading = "Results")]
    pub(super) junit: Option<PathBuf>,
    /// Do not print events
    #[arg(long, short, help_heading = "Results")]
    pub(super) quiet: bool,
    #[command(flatten)]
    pub(super) confinement: Confinement,
    #[command(flatten)]
    debug: DebugArguments,
    /// The caller has confined this process or warned, and reads the result from standard output
    #[arg(long, hide = true)]
    pub(super) in_search: bool,
    /// While a search shrinks a failure: the number of steps before which no invariant runs
    #[arg(long, hide = true, default_value_t = 0)]
    invariants_from: usize,
    /// While a search explores: examine each invariant on one node at a time, except at the end
    #[arg(long, hide = true)]
    invariants_in_turn: bool,
    /// While a search shrinks a failure of progress: end the run once that has held
    #[arg(long, hide = true)]
    ends_after_progress: bool,
}

const HELP: &str = "\
Pace:
  real  Virtual time passes with real time.
  idle  Programs run in virtual time: their clocks show it, and their
        timeouts expire by it. It stops while a program runs, and skips
        to the next event, step or timeout once every program is
        blocked: a minute of the cluster takes milliseconds.
  With either pace, a step waits by default until the cluster is idle
  and the programs have reacted to the previous step. See 'settle' in
  quorate-scenario(5).

Exit status:
  If a program fails, you get that program's exit status, or 128 + N if
  signal N killed it. A program has not failed if the final SIGTERM has
  ended it, or if the scenario expects its exit status. A step may end a
  program, but the main program only with --stop-at-end. THE VERDICT in
  quorate(1) has all rules.
    0  all programs and expectations succeeded
   64  invalid arguments
  123  an expectation or a property did not hold, a quorum invariant was
       violated, two runs differed, or the simulation cannot reproduce
       the recording
  125  no verdict: something was not tested, quorate itself failed, the
       machine lacks memory, descriptors or disk, or the event log is
       incomplete
  126  a program cannot be executed
  127  a program was not found
  If signal N interrupts the run before it has checked all expectations,
  you get 128 + N. When the run ends, Quorate terminates all its
  processes, including daemons in the background.

Replay:
  A recording shows what the programs of one node saw. It does not tell
  whether a lost node was partitioned or restarted; quorate chooses what
  reproduces the recorded events.

Examples:
  quorate run -- corosync-quorumtool -s
  quorate run --config corosync.conf --node 2 -- ./my_program
  quorate run --scenario split-brain.toml --pace idle --junit \\
      report.xml -- ./my_program
  quorate run --on 2 -- ./other --on 3 -- ./other -- ./my_program
  quorate run --scenario split-brain.toml --node all --invariant \\
      ./one-leader -- ./my_daemon
  quorate run --scenario split-brain.toml --check-determinism
  quorate run --scenario split-brain.toml --real -- ./my_program
  quorate run --scenario found.toml --debug 2@13.5s
  quorate run --replay incident.jsonl --pace idle -- ./my_program";

/// How virtual time advances.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Pace {
    Real,
    Idle,
}

impl From<Pace> for quorate_schedule::Pace {
    fn from(pace: Pace) -> Self {
        match pace {
            Pace::Real => Self::Real(1.0),
            Pace::Idle => Self::Idle,
        }
    }
}

/// Everything that `quorate run` needs to start, after its files have been read and its arguments
/// validated.
#[derive(Debug)]
pub(super) struct Plan {
    pub(super) scenario: Scenario,
    /// What the simulator cannot reproduce of the recording of `--replay`. Each deviation is
    /// reported as a failed check.
    pub(super) deviations: Vec<Deviation>,
    /// All programs to start, with the main program first.
    pub(super) programs: Vec<Spec>,
    pub(super) pace: quorate_schedule::Pace,
    /// The corosync executable for `--real`, or `None` if the nodes are simulated.
    pub(super) corosync: Option<quorate_machines::Corosync>,
    pub(super) options: RunOptions,
    /// The program to which `--debug` attaches a debugger, and when it does so.
    pub(super) debugging: Option<Debugging>,
    /// The directory in which the programs run, if that is not the working directory.
    pub(super) directory: Option<PathBuf>,
    /// The scenario as it was read, if another release has stored it as a find. Its seed gives
    /// another run in this release, so it passes only if other seeds pass too.
    pub(super) old_find: Option<LoadedScenario>,
}

impl Arguments {
    pub(super) fn plan(&self) -> anyhow::Result<Plan> {
        // Get the scenario from the cluster options or from a recording. `inputs` are the files
        // that were read, and `recorded` is the node on which the recording was made.
        let mut old_find = None;
        let (mut scenario, mut inputs, deviations, recorded) = match &self.replay {
            None => {
                let loaded = self.cluster.scenario()?;
                let release = loaded.scenario.found_by.as_ref();
                old_find = release
                    .is_some_and(|it| it != RELEASE)
                    .then(|| loaded.clone());
                (loaded.scenario, loaded.inputs, Vec::new(), None)
            }
            Some(file) => {
                let replay = self.read_recording(file)?;
                (
                    replay.scenario,
                    vec![file.clone()],
                    replay.deviations,
                    Some(replay.node),
                )
            }
        };
        let directory = self.cluster.directory(&scenario);
        scenario.timeout = self.timeout.or(scenario.timeout);
        scenario.is_in_search = self.in_search;
        // Decide which programs run on which nodes.
        let names = NodeNames::of_config(&scenario.config);
        let placement = self.programs.place(&mut scenario, recorded)?;
        let main_node = placement.node;
        // A program on the command line is relative to the user's working directory, which must
        // then stay.
        let is_typed = placement.typed.is_some();
        let directory = if is_typed { None } else { directory };
        self.properties
            .add_to(&mut scenario, directory.as_deref())?;
        let mut foreground = distribute_programs(placement, &mut scenario);
        let stops_at_end = self.stop_at_end || scenario.main.is_some();
        if let (Some(main), false) = (foreground.first_mut(), stops_at_end) {
            // Only the exit of the main program's first process can end such a run, so do not wait
            // for processes that it leaves in the background.
            main.leftovers = Leftovers::End;
        }
        let programs = specs(&scenario, foreground)?;
        let has_steps = self.cluster.has_scenario() || recorded.is_some();
        if programs.is_empty() && !has_steps {
            bail!("expected a program or a scenario; see --help");
        }
        // Refuse outputs that would overwrite an input, a program or each other.
        let words = programs.iter().flat_map(|spec| &spec.words);
        inputs.extend(named_by(&scenario, words.map(AsRef::as_ref)));
        let outputs = [
            ("--log", &self.log),
            ("--tap", &self.tap),
            ("--junit", &self.junit),
        ];
        validate_outputs(&outputs, &inputs)?;
        if let Some(keep) = &self.keep {
            validate_keep(keep, &scenario, self.real.real)?;
        }
        // By default, skip idle time if there are steps to get through, or if the run needs virtual
        // time.
        let is_virtual =
            scenario.has_labels || scenario.operations().any(Operation::requires_virtual_time);
        let default_pace = if (has_steps || is_virtual) && !self.real.real {
            Pace::Idle
        } else {
            Pace::Real
        };
        let pace = if self.check_determinism {
            Pace::Idle
        } else {
            self.pace.unwrap_or(default_pace)
        };
        // A recording already contains the delays of its cluster.
        if pace == Pace::Idle && recorded.is_none() {
            scenario.seed_by_default();
        }
        // Fix the date here, so that both runs of `--check-determinism` start at the same date.
        let is_seeded = pace == Pace::Idle && scenario.schedule.is_seeded();
        scenario.date.get_or_insert(start_date(is_seeded));
        self.real.adapt(&mut scenario);
        scenario.validate_own_network()?;
        let debugging = self.debug.debugging(&names, &programs)?;
        if pace != Pace::Idle || self.in_search || debugging.is_some() {
            old_find = None;
        }
        Ok(Plan {
            corosync: self.real.corosync(&scenario)?,
            options: RunOptions {
                node: main_node,
                stops_at_end,
                allows_no_connection: self.cluster.has_scenario()
                    && scenario.allow.contains(&Allowed::NoConnection),
                has_second_run: self.check_determinism,
                invariants_from: self.invariants_from,
                invariants_in_turn: self.invariants_in_turn,
                ends_after_progress: self.ends_after_progress,
                restarts_timeout_on_progress: self.in_search
                    || (scenario.found_by.is_some() && self.timeout.is_none()),
            },
            debugging,
            old_find,
            directory,
            scenario,
            deviations,
            programs,
            pace: pace.into(),
        })
    }

    /// Reads the file of `--replay`, and derives a scenario that reproduces the recorded events.
    fn read_recording(&self, file: &Path) -> anyhow::Result<Replay> {
        let name = file.display().to_string();
        let lines = crate::files::read_recording(file)?;
        let mut compat = Compat::default();
        self.cluster.add_compat(&mut compat)?;
        let mut replay = replay(&name, &lines, compat)?;
        let began = lines.iter().find_map(|line| match &line.record.event {
            LogEvent::Recording { began, .. } => humantime::parse_rfc3339(began).ok(),
            _ => None,
        });
        replay.scenario.date = began;
        replay.scenario.libraries = self.cluster.libraries(&replay.scenario);
        Ok(replay)
    }
}

/// Decides who starts the programs that the command line names. Normally `quorate run` does, and
/// this function returns them, with the main program first. If `--node` names several nodes, it
/// instead adds them all to `scenario` as `[[program]]` entries, and returns an empty list.
fn distribute_programs(placement: Placement, scenario: &mut Scenario) -> Vec<Spec> {
    let words = placement.words;
    let others = placement.others.iter().flat_map(|program| {
        let nodes = program.nodes.iter();
        nodes.map(|node| (*node, program.words.clone()))
    });
    if let Some(nodes) = placement.list {
        scenario.add_program(Program::new(words, nodes));
        for (node, words) in others {
            scenario.add_program(Program::new(words, vec![node]));
        }
        return Vec::new();
    }
    let main = (!words.is_empty()).then(|| Spec::foreground(placement.node, words));
    let others = others.map(|(node, words)| Spec::foreground(node, words));
    main.into_iter().chain(others).collect()
}
