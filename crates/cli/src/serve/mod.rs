//! `quorate serve`: runs a test cluster until it is stopped, for programs in other terminals.
//!
//! The cluster has a name, by which `quorate exec`, `env`, `ctl` and `watch` find its control
//! socket. Test libraries start this command too. They pass their own process id as `--owner`, so
//! that the cluster ends with the test even if the test is killed.

mod background;

use std::cell::Cell;
use std::fmt::Write as _;
use std::os::fd::{AsFd as _, OwnedFd};
use std::path::PathBuf;

use anyhow::{Context as _, anyhow, bail};
use nix::unistd::getppid;
use quorate_control_protocol::{ClusterName, crash};
use quorate_event_loop::{DriverError, findings, start_connector};
use quorate_ipc::server::remove_tree;
use quorate_machines::Corosync;
use quorate_preload_protocol::programs::LIBRARY;
use quorate_programs::sweep::Sweeper;
use quorate_programs::{Relay, ServeOptions, Setup, Spec, signals, specs};
use quorate_scenario::log::Record;
use quorate_scenario::{Allowed, Scenario};
use quorate_schedule::process::exit_descriptor;
use quorate_spawn::libraries::{self, NCSSDK};
use quorate_spawn::preload;

use crate::cluster_arguments::{ClusterArguments, LoadedScenario};
use crate::exit::{CommandError, Exit};
use crate::files::{named_by, validate_outputs};
use crate::output;
use crate::real_daemons::{self, RealArguments};
use crate::run::{EventLog, print_verdict};

/// Serve a simulated cluster to programs in other terminals.
///
/// Runs until `quorate ctl stop`, Ctrl-C or SIGTERM, and removes all its files. The nodes have formed a
/// cluster at the start, unless a scenario says otherwise. Only the same user and root can connect, unless
/// --allow-users admits others.
#[derive(Debug, clap::Args)]
#[command(after_help = HELP)]
pub(crate) struct Arguments {
    /// The name of the cluster; a user can serve several
    #[arg(long, value_name = "NAME", default_value_t)]
    name: ClusterName,
    #[command(flatten)]
    cluster: ClusterArguments,
    #[command(flatten)]
    real: RealArguments,
    /// Excuse a behaviour, as the scenario's key allow does
    #[arg(long, value_name = "WORD", value_delimiter = ',')]
    allow: Vec<Allowed>,
    /// How virtual time advances
    #[arg(long, value_enum, default_value_t = Pace::Real, conflicts_with = "real")]
    pace: Pace,
    /// Virtual seconds per real second, with --pace real
    #[arg(long, value_name = "FACTOR", default_value_t = 1.0, value_parser = speed, conflicts_with = "real")]
    speed: f64,
    /// Write all events to a file, as JSON lines
    #[arg(long, value_name = "FILE")]
    log: Option<PathBuf>,
    /// Do not print events
    #[arg(long, short)]
    quiet: bool,
    /// Run in the background; return when the cluster is ready
    #[arg(long)]
    detach: bool,
    /// Stop when this process exits; it must be the parent of this command
    #[arg(long, value_name = "PID", value_parser = clap::value_parser!(i32).range(1..))]
    owner: Option<i32>,
    /// A directory of the owner, which is removed if the owner exits first
    #[arg(long, hide = true, requires = "owner", conflicts_with = "detach")]
    owners_files: Option<PathBuf>,
    /// Refuse own_network, because the owner cannot start its programs there
    #[arg(long, hide = true)]
    shared_network: bool,
    /// The background process of --detach
    #[arg(long, hide = true, conflicts_with = "detach")]
    detached: bool,
}

const HELP: &str = "\
Pace:
  real    Virtual time advances with real time, or --speed times as
          fast.
  manual  Virtual time advances only by 'quorate ctl' step, advance and
          wait. Programs run in it: their timeouts expire when it has
          advanced so far.

Exit status:
    0  the cluster was stopped
   64  invalid arguments
  123  an expectation of the scenario did not hold, a quorum invariant
       was violated, or a program has failed
  125  no verdict: something was not tested, quorate itself failed, the
       name is in use, the machine lacks memory or descriptors, or the
       event log is incomplete

Examples:
  quorate serve
  # In another terminal:
  quorate exec --node 2 -- corosync-quorumtool -s
  eval \"$(quorate env 2)\"
  quorate ctl partition 1,2 3
  quorate watch

  # In a script, with which it stops:
  quorate serve --detach --name test --pace manual --owner $$";

/// How virtual time advances.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Pace {
    Real,
    Manual,
}

/// Parses the factor of `--speed`.
fn speed(text: &str) -> Result<f64, &'static str> {
    let speed = text.parse().ok();
    let speed = speed.filter(|speed| (0.001..=1000.0).contains(speed));
    speed.ok_or("expected a number from 0.001 to 1000")
}

pub(crate) fn run(arguments: &Arguments) -> Result<Exit, CommandError> {
    let result = if arguments.detach {
        background::start(arguments.owner)
    } else {
        let LoadedScenario {
            mut scenario,
            mut inputs,
            ..
        } = arguments.cluster.scenario().map_err(CommandError::usage)?;
        if !arguments.cluster.has_scenario() {
            scenario.allow = Allowed::served_without_scenario();
        }
        scenario.allow.extend(&arguments.allow);
        inputs.extend(named_by(&scenario, []));
        validate_outputs(&[("--log", &arguments.log)], &inputs).map_err(CommandError::usage)?;
        if scenario.has_commands() {
            let reason = "only 'quorate run' and 'quorate search' run the commands of steps (check) and of properties";
            let error = anyhow!("{}: {reason}", scenario.file);
            return Err(CommandError::usage(error));
        }
        arguments.real.adapt(&mut scenario);
        if arguments.shared_network {
            scenario
                .ensure_shared_network()
                .map_err(CommandError::usage)?;
        }
        scenario
            .validate_own_network()
            .map_err(CommandError::usage)?;
        let programs = specs(&scenario, Vec::new()).map_err(CommandError::usage)?;
        if let (Some(files), Some(_)) = (&arguments.owners_files, scenario.simulated_only()) {
            // If `--real` refuses the scenario below, this marker file tells the owner why. The
            // error message says the same, so a failure to write the file does not matter.
            let _ = std::fs::write(files.join("needs-simulation"), "");
        }
        let corosync = arguments
            .real
            .corosync(&scenario)
            .map_err(CommandError::usage)?;
        serve(arguments, &scenario, &programs, corosync.as_ref())
    };
    // If the owner is no longer the parent, it has exited without removing its temporary files.
    if let Some(files) = &arguments.owners_files
        && arguments.owner != Some(getppid().as_raw())
    {
        // Ignore an error, because the owner is gone and nobody would read the message.
        let _ = remove_tree(files);
    }
    result.map_err(CommandError::internal)
}

/// Starts the scenario's cluster, serves it until it is stopped, and prints its verdict. `specs`
/// are the programs that the scenario starts, and `corosync` is the daemon's executable for
/// `--real`.
fn serve(
    arguments: &Arguments,
    scenario: &Scenario,
    specs: &[Spec],
    corosync: Option<&Corosync>,
) -> anyhow::Result<Exit> {
    if arguments.detached {
        nix::unistd::setsid()?;
    }
    // Prepare this process before the cluster starts: its output, its signals, and the watch on its
    // owner.
    let prints_for_programs = !arguments.detached && !specs.is_empty();
    let _relay = prints_for_programs.then(Relay::start).transpose()?;
    let quiet = arguments.quiet || arguments.detached;
    let mut log = EventLog::open(quiet, arguments.log.as_deref())?;
    let signals = signals::block(&signals::termination_and_children())?;
    let owner = arguments.owner;
    let owner = owner.map(|owner| watch_owner(owner, arguments.detached));
    let owner = owner.transpose()?;
    let name = &arguments.name;
    // The sweeper removes the cluster's directory if this process is killed.
    let _sweeper = Sweeper::start()?;
    let setup = Setup {
        name: Some(name),
        pace: match arguments.pace {
            Pace::Real => quorate_schedule::Pace::Real(arguments.speed),
            Pace::Manual => quorate_schedule::Pace::Manual,
        },
        corosync,
        ..arguments.cluster.setup(scenario, specs)?
    };
    let write = Box::new(move |records: &[Record]| log.write(records));
    let (mut events, mut programs) = setup
        .start(write)
        .map_err(|error| name_error(name, error))?;
    let directory = &events.testbed.directory().to_owned();
    // Programs that are confined separately reach each other's abstract sockets through the
    // connector.
    start_connector(directory)?;
    if let Ok(library) = preload::lasting_library() {
        // `quorate_use_node` needs this link, and reports an error itself if the link is missing.
        std::os::unix::fs::symlink(library, directory.join(LIBRARY))?;
    }
    if let Ok(library) = libraries::file_of(NCSSDK) {
        // A Python test uses this link to load libncssdk into its own process.
        std::os::unix::fs::symlink(library, directory.join(NCSSDK))?;
    }
    let is_ready = Cell::new(false);
    let announce = || {
        is_ready.set(true);
        // Standard output may be closed.
        let _ = output::print(introduction(name, scenario));
        if arguments.detached {
            background::close_standard_streams()?;
        }
        Ok(())
    };
    events.set_owner(arguments.owner.map(i32::unsigned_abs));
    let options = ServeOptions {
        signals: &signals,
        owner: owner.as_ref().map(OwnedFd::as_fd),
        captures_syslog: arguments.owners_files.is_some(),
    };
    let verdict = crash::recording(directory, || {
        let result = quorate_programs::serve(&mut events, &mut programs, options, announce);
        // A failure to start is no crash, and its message reaches whoever has started the server.
        if is_ready.get() {
            result.map(Ok)
        } else {
            Ok(result)
        }
    })??;
    print_verdict(&verdict);
    if let Some(shortage) = findings::shortage(&events.testbed) {
        bail!("{shortage}");
    }
    if !verdict.is_success() && !verdict.is_void() {
        real_daemons::keep_logs(&events.testbed.backend.daemon_logs());
        return Ok(Exit::Expectation);
    }
    Ok(Exit::of_run(&verdict))
}

/// Converts the error with which a cluster has failed to start. If the directory of the cluster
/// `name` exists, another server has taken that name.
fn name_error(name: &ClusterName, error: DriverError) -> anyhow::Error {
    if name.directory().exists() {
        anyhow!("--name {name}: a cluster of this name is already served")
    } else {
        error.into()
    }
}

/// Returns the text that tells the user that the cluster is ready, and which commands use it.
fn introduction(name: &ClusterName, scenario: &Scenario) -> String {
    const MAX_LISTED: usize = 16;
    let nodes = scenario.config.nodes();
    let mut text = format!("Serving the cluster '{name}' of {} nodes:", nodes.len());
    for node in nodes.iter().take(MAX_LISTED) {
        // Writing to a string does not fail.
        let _ = write!(text, " {}", node.id);
    }
    let more = if nodes.len() > MAX_LISTED { " …" } else { "" };
    let option = if *name == ClusterName::default() {
        String::new()
    } else {
        format!(" --name {name}")
    };
    let last = nodes.last().map_or(1, |node| node.id.0);
    let _ = writeln!(
        text,
        "{more}\n  \
         quorate exec{option} --node {last} -- PROGRAM   run a program on node {last}\n  \
         eval \"$(quorate env{option} {last})\"          run this shell's programs on node {last}\n  \
         quorate ctl{option} partition 1,2 3      change the cluster, see quorate ctl --help\n  \
         quorate watch{option}                    show the cluster"
    );
    text
}

/// Returns a descriptor that becomes readable when the process of `--owner` exits. Fails if the
/// owner is not this process's parent, except in the `detached` background server.
fn watch_owner(owner: i32, detached: bool) -> anyhow::Result<OwnedFd> {
    let exit = exit_descriptor(owner).with_context(|| format!("--owner {owner}"))?;
    // If the owner has already exited, its process id may have been reused. So check, after opening
    // the descriptor, that the owner is still the parent. For a detached server,
    // `background::start` does that.
    if !detached && getppid().as_raw() != owner {
        bail!("--owner {owner}: is not the parent of this process");
    }
    Ok(exit)
}
