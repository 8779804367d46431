//! The arguments of `quorate search`.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_engine::NodeId;
use quorate_sim::search::{BaseScenario, Generator, HistoryCheck, StepKind};

use crate::cluster_arguments::ClusterArguments;
use crate::confinement::Confinement;
use crate::values::{self, NodeNames};

/// Search for a cluster history that makes a program fail.
///
/// Runs the program in random histories of a simulated cluster until one fails: the exit status is not
/// 0 (or not the expected one), the program hangs, an expectation of the scenario does not hold, or two
/// partitions are quorate at once. Then shrinks the history while the program fails in the same way, and
/// prints it as a scenario for 'quorate run'.
#[derive(Debug, clap::Args)]
#[command(after_help = HELP)]
pub(crate) struct Arguments {
    #[command(flatten)]
    pub(super) cluster: ClusterArguments,
    /// The node of the program [default: the first]
    #[arg(long, value_name = "NODE")]
    pub(super) node: Option<String>,
    /// The maximum number of runs
    #[arg(long, value_name = "N", default_value_t = 1000)]
    pub(super) runs: u64,
    /// The maximum number of steps in a history
    #[arg(long, value_name = "N", default_value_t = 12,
          value_parser = clap::value_parser!(u16).range(1..=1000))]
    steps: u16,
    /// The operations in a history: up, kill, leave, restart, pause, partition, set_votes, set_expected
    /// [default: all but the last two]
    #[arg(long, value_name = "KIND", value_delimiter = ',')]
    operations: Vec<String>,
    /// Add faults of busy daemons: CS_ERR_TRY_AGAIN, late replies, late events
    #[arg(long)]
    faults: bool,
    /// A shell command that must exit with 0 at the end of every history, within 10 s of virtual time
    #[arg(long, value_name = "COMMAND")]
    check: Option<String>,
    /// Run --check after every step, while corosync runs on the program's node
    #[arg(long, requires = "check")]
    always: bool,
    /// The number of parallel runs [default: the number of processors; 1 with --check]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1024))]
    jobs: Option<u16>,
    /// The real time after which a run counts as hanging; a number is seconds
    #[arg(long, value_name = "TIME", default_value = "30", value_parser = values::timeout)]
    pub(super) timeout: Duration,
    /// Write the scenario to a file instead of standard output
    #[arg(long, short, value_name = "FILE")]
    pub(super) output: Option<PathBuf>,
    /// Write the result as JUnit XML
    #[arg(long, value_name = "FILE")]
    pub(super) junit: Option<PathBuf>,
    #[command(flatten)]
    pub(super) confinement: Confinement,
    /// The program and its arguments
    #[arg(last = true, required = true, value_name = "PROGRAM")]
    pub(super) words: Vec<OsString>,
}

const HELP: &str = "\
A history has 1 to --steps steps, which run when the cluster is idle or up to 9 s after the step
before. With --scenario, they follow the scenario's own steps, whose expectations apply to every run.
Time advances as with 'run --pace idle'. At the end of a history the idle program receives SIGTERM.
The run succeeds if that ends the program, or if its exit status is 0. Standard input is empty.

Run N of seed S is run 0 of seed S + N: '--seed S+N --runs 1' repeats it. Without --seed, a random one
is chosen and printed. With set_votes or set_expected, two quorate partitions are not a failure, because
administrators can cause them.

--check looks at what the program did, as in --check 'grep -q stopped state'. At the end, corosync runs on the
program's node. Parallel runs share the working directory: to use --jobs with --check, let the program
write to $QUORATE_RUN_DIR, which each run has for itself.

Exit status:
    0  no run failed
   64  invalid arguments
  123  a run failed; its scenario was printed
  125  quorate itself failed

Examples:
  quorate search --config corosync.conf --runs 1000 -- ./my_program
  quorate search --nodes 5 --operations kill,up,partition --seed 42 -- ./my_program
  quorate search --check 'quorate status || grep -q stopped state' -- ./my_daemon state
  quorate search --scenario start.toml --faults --output found.toml -- ./my_program
  quorate run --scenario found.toml --pace idle --stop-at-end -- ./my_program";

impl Arguments {
    /// The generator of histories.
    pub(super) fn generator(&self) -> Result<Generator, String> {
        let (file, text) = self.cluster.scenario_text()?;
        let read = |name: &str| quorate_sim::input::bytes(Path::new(name));
        let base = BaseScenario::parse(&file, &text, &read).map_err(|error| error.render())?;
        let nodes = base.scenario().config.nodes();
        // A configuration without nodes is refused when it is read.
        let first = nodes.first().map_or(1, |node| node.id.0);
        let names = NodeNames::of_config(&base.scenario().config);
        let named = self
            .node
            .as_ref()
            .map_or(Ok(first), |word| names.node(word));
        let node = NodeId(named.map_err(|error| format!("--node {error}"))?);
        if !nodes.iter().any(|known| known.id == node) {
            return Err(format!("--node {node}: is not in the cluster"));
        }
        let check = self.check.clone().map(|command| HistoryCheck {
            command,
            node,
            always: self.always,
        });
        let base = match check {
            Some(check) => base.with_check(check),
            None => base,
        };
        Ok(Generator::new(base, &self.kinds()?, self.steps.into()))
    }

    fn kinds(&self) -> Result<Vec<StepKind>, String> {
        let unknown = |name: &String| format!("--operations {name}: unknown operation; see --help");
        let named = self.operations.iter();
        let named = named.map(|name| StepKind::named(name).ok_or_else(|| unknown(name)));
        let mut kinds = named.collect::<Result<Vec<_>, _>>()?;
        if kinds.is_empty() {
            let by_default = |kind: &StepKind| {
                !matches!(
                    kind,
                    StepKind::SetVotes | StepKind::SetExpected | StepKind::Fault
                )
            };
            kinds = StepKind::ALL.into_iter().filter(by_default).collect();
        }
        if self.faults && !kinds.contains(&StepKind::Fault) {
            kinds.push(StepKind::Fault);
        }
        Ok(kinds)
    }

    /// The seed of the first run.
    pub(super) fn seed(&self) -> u64 {
        self.cluster.seed().unwrap_or_else(|| {
            let since = std::time::SystemTime::UNIX_EPOCH
                .elapsed()
                .unwrap_or_default();
            // Short enough to type.
            (since.as_micros() % 1_000_000_000) as u64
        })
    }

    pub(super) fn jobs(&self) -> usize {
        // The command looks at files that parallel runs may share.
        let processors = || match self.check {
            Some(_) => 1,
            None => std::thread::available_parallelism().map_or(1, |number| number.get()),
        };
        self.jobs.map_or_else(processors, usize::from)
    }
}
