//! Starts a test cluster: creates its nodes and their environments, the event loop, and the
//! supervisor of its programs.

use std::cell::RefCell;
use std::io;
use std::path::Path;
use std::rc::Rc;

use quorate_control_protocol::ClusterName;
use quorate_event_loop::{Backend, DriverError, EventLoop, LogSink, Real, Simulated, Testbed};
use quorate_machines::Corosync;
use quorate_scenario::Scenario;
use quorate_scenario::log::Record;
use quorate_schedule::{Findings as _, Pace};

use crate::node_environments::NodeEnvironments;
use crate::output::{Console, Mode, ProgramOutput};
use crate::run::caller_of;
use crate::shared_log;
use crate::supervisor::{Spec, Supervisor};
use crate::syslog::Syslog;

#[derive(Clone, Copy, Debug)]
pub struct Setup<'a> {
    pub scenario: &'a Scenario,
    /// The programs to run, with the main program first.
    pub programs: &'a [Spec],
    /// The name by which tests and `quorate ctl` find the cluster. The cluster of `quorate run` has
    /// no name.
    pub name: Option<&'a ClusterName>,
    /// The pace of simulated nodes. Real daemons ignore this, and follow the wall clock.
    pub pace: Pace,
    /// The corosync to run for `--real`. Without it, the nodes are simulated.
    pub corosync: Option<&'a Corosync>,
    /// The corosync.conf that simulated nodes read when a program makes them reload.
    pub config_file: Option<&'a Path>,
    /// Whether simulated nodes accept connections from the other users and groups that `uidgid` in
    /// corosync.conf names. That requires root.
    pub allows_users: bool,
    /// The directory for the nodes' files, if they are to outlast the cluster.
    pub keep: Option<&'a Path>,
    /// Whether the programs' output is inherited, forwarded or also logged. A scenario with labels
    /// ignores this, and prints each line with its node and virtual time.
    pub plain_output: Mode,
    /// Whether the scheduler records what programs do, to explain why two runs differ.
    pub records_activities: bool,
    pub console: &'static dyn Console,
}

impl<'a> Setup<'a> {
    /// Starts the nodes, but no program yet, and returns when the nodes have formed a cluster.
    ///
    /// Drop the supervisor first, as `let (event_loop, programs) = ...` does: the event loop
    /// removes the directory to which the programs write.
    pub fn start(
        self,
        mut log: LogSink<'a>,
    ) -> Result<(EventLoop<'a>, Supervisor<'a>), DriverError> {
        let Setup {
            scenario, console, ..
        } = self;
        let (nodes, mut environments) = nodes(&self)?;
        if scenario.shares_log {
            log = shared_log::tee(log, &environments.shared_dir())?;
        }
        let mut scheduler = nodes.scheduler(scenario, self.pace)?;
        if let Some(activities) = scheduler.findings_mut().activities() {
            *activities = self.records_activities.then(Vec::new);
        }
        let mode = if scenario.has_labels {
            Mode::Labelled
        } else {
            self.plain_output
        };
        let output = Rc::new(RefCell::new(ProgramOutput::new(mode, console)));
        // Forward the programs' pending output before each event is logged, so that both appear in
        // the order in which they happened.
        let printed = Rc::clone(&output);
        let log = Box::new(move |records: &[Record]| {
            printed.borrow_mut().forward();
            log(records)
        });
        let start = || Testbed::start(nodes, scheduler, scenario, log);
        let testbed = if self.corosync.is_some() {
            // Keep reading syslog during the start, because the daemons of the quorum device log
            // there whatever corosync.conf says, and would block.
            Syslog::receive_during(&mut environments.syslogs, start)?
        } else {
            start()?
        };
        let event_loop = EventLoop::new(testbed, self.name.cloned())?;
        Ok((
            event_loop,
            Supervisor::new(scenario, self.programs, environments, output),
        ))
    }
}

/// Creates the simulated or real nodes, without starting them, and the environments of their
/// programs.
fn nodes(setup: &Setup<'_>) -> Result<(Box<dyn Backend>, NodeEnvironments), DriverError> {
    let Setup {
        scenario,
        name,
        keep,
        ..
    } = *setup;
    if let Some(corosync) = setup.corosync {
        let server = Real::directory(name)?;
        let environments =
            NodeEnvironments::new(scenario, server.runtime_dir(), Some(corosync), keep)?;
        let cluster = environments.real_cluster(scenario, server.runtime_dir(), corosync);
        let cluster = cluster.map_err(|error| io::Error::other(format!("--real: {error}")))?;
        return Ok((Box::new(Real::new(server, cluster)), environments));
    }
    let Simulated(mut daemons) = Simulated::new(scenario, name)?;
    if let Some(file) = setup.config_file {
        daemons.set_config_file(file);
    }
    if setup.allows_users {
        daemons.allow_other_users()?;
    }
    daemons.ignore_checks(caller_of);
    daemons.record_client_processes(quorate_schedule::process::ancestors_in_run);
    let environments = NodeEnvironments::new(scenario, daemons.server().runtime_dir(), None, keep)?;
    Ok((Box::new(Simulated(daemons)), environments))
}
