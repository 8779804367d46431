//! Declares the arguments of `quorate search`, and derives the search's options and kinds of steps
//! from them.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use clap::{Args as _, FromArgMatches as _};
use quorate_scenario::{Allowed, Scenario};
use quorate_search::histories::StepKind;
use quorate_search::{Options, Shard, TimeLimit};

use crate::cluster_arguments::ClusterArguments;
use crate::confinement::Confinement;
use crate::files::ensure_writable;
use crate::program_arguments::ProgramArguments;
use crate::property_arguments::PropertyArguments;
use crate::real_daemons::RealArguments;
use crate::value_parsers;

/// Search for a sequence of cluster failures that breaks your program.
///
/// Runs your program through random sequences of failures, called histories. A run fails if your program
/// crashes, exits with an error or hangs, if a property or an expectation does not hold, or if two partitions
/// are quorate at once. The search then removes every step that the failure does not need. The result, called
/// a find, is a scenario that you can replay with 'quorate run'.
#[derive(Debug, clap::Args)]
#[command(after_help = crate::MORE_HELP, after_long_help = HELP)]
pub(crate) struct Arguments {
    #[command(flatten)]
    pub(super) cluster: ClusterArguments,
    #[command(flatten)]
    pub(super) real: RealArguments,
    #[command(flatten)]
    pub(super) programs: ProgramArguments,
    #[command(flatten)]
    pub(super) properties: PropertyArguments,
    /// The maximum number of runs [default: 1000; with --retry, up to 500; with --duration, no limit]
    #[arg(long, value_name = "N", help_heading = "Histories")]
    pub(super) runs: Option<u64>,
    /// Check a fix: run --scenario again with other seeds and timings
    #[arg(long, requires = "scenario", conflicts_with_all = ["finds", "duration", "shard", "steps", "operations", "faults"], help_heading = "Histories")]
    pub(super) retry: bool,
    /// Search for this much real time, as in 8h
    #[arg(long, value_name = "TIME", value_parser = value_parsers::timeout, help_heading = "Histories")]
    pub(super) duration: Option<Duration>,
    /// Retry the finds in this directory, and store each new failure there
    #[arg(long, value_name = "DIRECTORY", conflicts_with_all = ["output", "keep"], help_heading = "Results")]
    pub(super) finds: Option<PathBuf>,
    /// Divide a search among N jobs, of which this is job I; give all jobs the same options and seed
    #[arg(
        long,
        value_name = "I/N",
        default_value = "1/1",
        hide_default_value = true,
        hide_short_help = true,
        help_heading = "Histories"
    )]
    pub(super) shard: Shard,
    /// Run a find on real daemons, and say how often it fails there
    #[arg(long, conflicts_with = "real", help_heading = "Results")]
    pub(super) confirm: bool,
    /// The maximum number of steps in a history
    #[arg(long, value_name = "N", default_value_t = 12,
          value_parser = clap::value_parser!(u16).range(1..=1000), help_heading = "Histories", hide_short_help = true)]
    pub(super) steps: u16,
    /// The operations in a history, as in 'all,-pause'; --help lists them
    #[arg(
        long,
        value_name = "KIND",
        value_delimiter = ',',
        allow_hyphen_values = true,
        help_heading = "Histories"
    )]
    pub(super) operations: Vec<String>,
    /// Add faults of busy daemons: CS_ERR_TRY_AGAIN, late replies, late events
    #[arg(
        long,
        conflicts_with = "real",
        help_heading = "Histories",
        hide_short_help = true
    )]
    faults: bool,
    /// The most runs at once [default: by the number of processors]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1024), help_heading = "Histories", hide_short_help = true)]
    pub(super) jobs: Option<u16>,
    /// A run hangs if it stands still for this real time; a number is seconds [default: 30; with --real, 600]
    #[arg(long, value_name = "TIME", value_parser = value_parsers::timeout, help_heading = "Programs")]
    pub(super) timeout: Option<Duration>,
    /// Write the scenario to a file instead of standard output
    #[arg(long, short, value_name = "FILE", help_heading = "Results")]
    pub(super) output: Option<PathBuf>,
    /// Save the nodes' files from the run that fails
    #[arg(long, value_name = "DIRECTORY", help_heading = "Results")]
    pub(super) keep: Option<PathBuf>,
    /// Write the result as JUnit XML
    #[arg(long, value_name = "FILE", help_heading = "Results")]
    pub(super) junit: Option<PathBuf>,
    #[command(flatten)]
    pub(super) confinement: Confinement,
}

const HELP: &str = "\
With --scenario, the random steps follow the scenario's own steps, and the scenario's expectations \
apply to every run. Your program runs in virtual time, with empty standard input. After the last \
step it receives SIGTERM, and must either die of that signal or exit with 0. If it may finish \
earlier by itself, put exit_code = 0 into the scenario's [expect].

The seed also decides the order of your programs' threads. The search \
aims failures at the programs' calls and events, and repairs the cluster at the end of each \
history.

Operations:
  up, kill, leave, restart, pause, partition
      failures of corosync and the network; always a default
  power_off, sigkill, sigterm, sigstop
      failures of your programs; a default with [[program]] or
      --node all
  flow_control, late_reader, ring_seq
      CS_ERR_TRY_AGAIN, late events, ring numbers near 2^32; a default
  cut
      a node loses packets in one direction; a default with --real
  lose_writes, disk_error, clock_step
      a power cut loses unsynced data; ENOSPC and EIO; the date jumps
  set_votes, set_expected
      an administrator changes votes; if you name these, two quorate
      partitions are no failure
  reload, qdevice
      a node is added; corosync-qnetd or a node's quorum device fails
  fault
      a busy daemon refuses a call or answers late; a default with
      --faults
  default, all
      the default operations, or all that are possible
  -KIND
      leaves an operation out, as in 'all,-pause'

The same seed and options repeat a search, with any number of --jobs. Without --seed, the search \
chooses a seed and prints it. Parallel runs share the working directory, so let your program keep \
its files in $QUORATE_NODE_DIR. A run that is slow but still advances gets more time than \
--timeout.

With --retry and --finds, what you give replaces what a find has stored. The section STORED FINDS \
of quorate(1) has the rules.

Exit status:
    0  no run failed
   64  an argument is invalid, or a program or property cannot be
       executed
  123  a run failed, or a stored find still fails or cannot run
  125  something was not tested, or Quorate itself failed, cannot write
       an output, or lacks memory, descriptors or disk space
  130  Ctrl-C ended the search before a run failed; the summary and the
       reports were written

Examples:
  quorate search --config corosync.conf --output found.toml -- \\
      ./my_program
  quorate run --scenario found.toml
  # After you have fixed the bug:
  quorate search --retry --scenario found.toml
  quorate search --node all --invariant ./one-leader.sh --eventually \\
      ./same-state.sh -- ./my_daemon
  quorate search --scenario service.toml --duration 8h --finds finds \\
      --confirm";

/// The default of `--runs`, unless `--duration` is given.
const RUNS: u64 = 1000;

/// The default of `--timeout`: the real time without progress after which a run counts as hanging.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The default of `--timeout` for real daemons. It is long because their timeouts pass in real
/// time.
const REAL_TIMEOUT: Duration = Duration::from_mins(10);

impl Arguments {
    /// Returns the arguments of a search without any option.
    pub(super) fn defaults() -> Self {
        let matches = Self::augment_args(clap::Command::new("search")).get_matches_from(["search"]);
        Self::from_arg_matches(&matches).expect("no option is required")
    }

    /// Fails if an output file or directory is not writable. Without this test, the user would
    /// learn of the problem only at the end of a search, which may take hours.
    pub(super) fn ensure_writable(&self) -> anyhow::Result<()> {
        for (option, file) in [("--output", &self.output), ("--junit", &self.junit)] {
            if let Some(file) = file {
                // This is the function of `files`, not this method.
                ensure_writable(file).with_context(|| format!("{option} {}", file.display()))?;
            }
        }
        for (option, directory) in [("--keep", &self.keep), ("--finds", &self.finds)] {
            if let Some(directory) = directory {
                // The directory may not exist yet, so try to create a file in its nearest existing
                // ancestor.
                let existing = directory.ancestors().find(|path| path.exists());
                let probe = existing
                    .unwrap_or(Path::new("."))
                    .join(format!(".quorate-{}", std::process::id()));
                ensure_writable(&probe)
                    .with_context(|| format!("{option} {}", directory.display()))?;
            }
        }
        Ok(())
    }

    /// Converts the command line to the settings of the crate `quorate-search`. The time limit of
    /// `--duration` starts with this call.
    pub(super) fn options(&self, scenario: &Scenario) -> Options {
        let mut replay_options = self.cluster.run_options();
        if self.real.real {
            replay_options.extend(self.real.run_options());
        }
        Options {
            seed: self.seed(),
            runs: self.runs.or(self.duration.is_none().then_some(RUNS)),
            shard: self.shard,
            time: self.duration.map(TimeLimit::from_now),
            jobs: self.jobs(scenario.schedule.is_seeded()),
            timeout: self.timeout.unwrap_or(if self.real.real {
                REAL_TIMEOUT
            } else {
                TIMEOUT
            }),
            is_real: self.real.real,
            named_kinds: Vec::from_iter(StepKind::ALL.into_iter().filter(|it| self.names(*it))),
            needs_disk_error: self.names(StepKind::DiskError)
                && !scenario.allow.contains(&Allowed::Untested),
            confirms: self.confirm,
            replay_options,
            keep: self.keep.clone(),
        }
    }

    /// Returns the kinds of steps, such as `kill` or `partition`, that this search can generate for
    /// `scenario`. These are the kinds of `--operations all`.
    pub(super) fn possible_kinds(&self, scenario: &Scenario) -> Vec<StepKind> {
        let all = StepKind::ALL.into_iter();
        all.filter(|kind| self.obstacle(*kind, scenario).is_none())
            .collect()
    }

    /// Returns the reason why this search cannot generate steps of a kind, such as `cut`, or `None`
    /// if it can. The reason is an error message for `--operations`.
    fn obstacle(&self, kind: StepKind, scenario: &Scenario) -> Option<&'static str> {
        if kind.is_simulated_only() && self.real.real {
            Some("only the simulation can do this; remove it, or --real")
        } else {
            kind.obstacle(scenario)
        }
    }

    /// Returns the kinds of steps that `--operations` and `--faults` select. A name with a leading
    /// `-` removes a kind, wherever that name stands in the list. For example, `all,-pause` selects
    /// every possible kind but `pause`, and `-pause` alone removes it from the default kinds.
    pub(super) fn kinds(&self, scenario: &Scenario) -> anyhow::Result<Vec<StepKind>> {
        // Work out what the names `all` and `default` stand for. With real daemons, the default
        // also includes `cut`.
        let all = self.possible_kinds(scenario);
        let mut default = all.clone();
        default
            .retain(|kind| kind.is_default(scenario) || (self.real.real && *kind == StepKind::Cut));
        // Separate the names to remove from those to add. If none is to be added, start from the
        // default kinds.
        let (left_out, added): (Vec<_>, Vec<_>) = self
            .operations
            .iter()
            .map(String::as_str)
            .partition(|name| name.starts_with('-'));
        let unknown = |name| anyhow!("--operations {name}: unknown operation; see --help");
        let mut kinds = if added.is_empty() {
            default.clone()
        } else {
            Vec::new()
        };
        // Add the named kinds, each only once. `--faults` adds `fault`. A kind that this search
        // cannot generate is an error if the user names it explicitly.
        let faults = self.faults.then_some("fault");
        for name in added.into_iter().chain(faults) {
            let mut named = match (name, StepKind::named(name)) {
                ("default", _) => default.clone(),
                ("all", _) => all.clone(),
                (_, None) => return Err(unknown(name)),
                (_, Some(kind)) => match self.obstacle(kind, scenario) {
                    Some(reason) => bail!("--operations {name}: {reason}"),
                    None => vec![kind],
                },
            };
            named.retain(|kind| !kinds.contains(kind));
            kinds.append(&mut named);
        }
        // Remove last, so that the position of a `-NAME` in the list does not matter.
        for name in left_out {
            let unwanted = StepKind::named(&name[1..]).ok_or_else(|| unknown(name))?;
            // Only a power cut loses writes, so removing `power_off` also removes `lose_writes`.
            kinds.retain(|kind| {
                *kind != unwanted && (unwanted, *kind) != (StepKind::PowerOff, StepKind::LoseWrites)
            });
        }
        if kinds.is_empty() {
            bail!("--operations: no operation is left");
        }
        Ok(kinds)
    }

    /// Returns whether `--operations` asks for this kind by its own name, and not only by `all`.
    fn names(&self, kind: StepKind) -> bool {
        let has = |word: String| self.operations.contains(&word);
        let is_named = has(kind.to_string()) || (self.faults && kind == StepKind::Fault);
        is_named && !has(format!("-{kind}"))
    }

    /// Returns the value of `--seed`, or else a new seed from the clock.
    fn seed(&self) -> u64 {
        self.cluster.seed().unwrap_or_else(|| {
            let since = std::time::SystemTime::UNIX_EPOCH
                .elapsed()
                .unwrap_or_default();
            // Keep the seed short enough to type.
            (since.as_micros() % 1_000_000_000) as u64
        })
    }

    /// Returns the number of parallel runs: the value of `--jobs`, or else a default.
    fn jobs(&self, is_in_lockstep: bool) -> usize {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        // In lockstep, the simulator and the programs take turns, and leave a fifth of a processor idle.
        let default = if is_in_lockstep {
            processors + processors.div_ceil(2)
        } else {
            processors
        };
        self.jobs.map_or(default, usize::from)
    }
}
