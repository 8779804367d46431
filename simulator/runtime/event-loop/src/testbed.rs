//! The testbed, which the programs under test run against.
//!
//! The testbed decides nothing. The scheduler decides what happens next, `advance` applies that to
//! the testbed, and the event loop's caller decides when a run ends.

use std::fmt;
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use quorate_cluster::player::{Due, Reaction, ScenarioPlayer};
use quorate_daemon::DaemonError;
use quorate_machines::SimulatedNetwork;
use quorate_preload_protocol::reports::{Fact, Report};
use quorate_preload_protocol::tcp::TIMEOUTS;
use quorate_proto::CsError;
use quorate_scenario::log::{LogEvent, Record};
use quorate_scenario::message::Refusal;
use quorate_scenario::{
    Check, CommandResult, NodeId, Nodes, Operation, ProgramAction, Scenario, Target,
};
use quorate_schedule::{Influence, Scheduler};

use crate::attached::Attached;
use crate::backend::{Backend, Change};
use crate::error::Result;
use crate::hardware_faults;
use crate::judge::Observations;
use crate::limits::{Limits, create_shared, refusal};
use crate::log::LogSink;
use crate::run_state::RunState;
use crate::test_process::TestProcesses;

/// The simulated or real nodes of a cluster, with the state of their scenario, scheduler and log.
pub struct Testbed<'a> {
    /// The programs that tests have started on the nodes themselves. This field comes first, so
    /// that dropping the testbed kills their processes before the daemons end.
    pub(crate) attached: Attached,
    pub backend: Box<dyn Backend>,
    pub state: RunState<'a>,
    /// Tracks the tests that call libncssdk in their own process, because virtual time has to wait
    /// for the library's threads there.
    pub(crate) tests: TestProcesses,
    /// What a served cluster has learnt about the processes that tests and shells have started on
    /// its nodes: which have connected to corosync, and which have failed.
    pub(crate) observed: Observations,
}

impl fmt::Debug for Testbed<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let testbed = &mut f.debug_struct("Testbed");
        testbed.field("now", &self.now()).finish_non_exhaustive()
    }
}

impl<'a> Testbed<'a> {
    /// Starts the nodes and runs the scenario's setup. Returns when the nodes have formed a
    /// cluster.
    pub fn start(
        mut backend: Box<dyn Backend>,
        scheduler: Scheduler,
        scenario: &'a Scenario,
        log: LogSink<'a>,
    ) -> Result<Self> {
        let directory = backend.server().runtime_dir();
        let limits = Limits::new(directory, scenario, scheduler.pace())?;
        let has_network = scheduler.can_skip()
            && scenario
                .nodes()
                .into_iter()
                .any(|it| scenario.has_own_network(it));
        let timeouts = has_network
            .then(|| create_shared(&directory.join(TIMEOUTS)))
            .transpose()?;
        let network = timeouts
            .map(|file| SimulatedNetwork::new(scenario.seed, file))
            .transpose()?;
        let mut state = RunState::new(
            scenario,
            directory.to_owned(),
            scheduler,
            limits,
            network,
            log,
        );
        let mut operations = scenario.operations();
        if let Some(reason) =
            operations.find_map(|it| hardware_faults::refusal(it, &mut state.scheduler))
        {
            return Err(std::io::Error::other(format!("{}: {reason}", scenario.file)).into());
        }
        backend.start(&mut state)?;
        state.player.begin(backend.nodes().now());
        Ok(Self {
            attached: Attached::default(),
            observed: Observations::new(backend.nodes().now()),
            backend,
            state,
            tests: TestProcesses::default(),
        })
    }

    #[must_use]
    pub fn nodes(&self) -> &dyn Nodes {
        self.backend.nodes()
    }

    /// Returns the present virtual time.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.nodes().now()
    }

    /// Returns the date that programs see, unless `clock_step` has changed the date of their node.
    #[must_use]
    pub fn date(&self) -> SystemTime {
        self.state.date(self.now())
    }

    #[must_use]
    pub fn player(&self) -> &ScenarioPlayer<'a> {
        &self.state.player
    }

    #[must_use]
    pub fn scheduler(&self) -> &Scheduler {
        &self.state.scheduler
    }

    /// Returns whether the programs will stay blocked until something new happens to them.
    #[must_use]
    pub fn is_blocked_for_good(&self) -> bool {
        self.scheduler().is_blocked_for_good() && self.next_frame().is_none()
    }

    /// Returns the cluster's temporary directory, which contains the nodes' sockets and files.
    #[must_use]
    pub fn directory(&self) -> &Path {
        self.backend.server().runtime_dir()
    }

    /// Returns the directory of a node's sockets, which programs know as `QUORATE_RUN_DIR`.
    #[must_use]
    pub fn run_dir(&self, node: NodeId) -> PathBuf {
        quorate_daemon::run_dir(self.directory(), node)
    }

    /// Makes the event loop wake up whenever this descriptor is readable, until it is closed.
    pub fn watch_fd(&self, fd: BorrowedFd<'_>) -> Result<()> {
        Ok(self.backend.server().watch(fd).map_err(DaemonError::from)?)
    }

    /// Applies an operation, such as healing a partition, outside the scenario's steps. The inner
    /// result is an error if the operation is impossible. If the operation is a request to
    /// votequorum, the inner result contains votequorum's answer.
    pub fn operate(
        &mut self,
        operation: &Operation,
    ) -> Result<std::result::Result<CsError, Refusal>> {
        self.read_reports()?;
        if let Operation::PowerOff(_) = operation {
            self.state.player.splits.note(Reaction::Fenced);
        }
        self.backend.operate(&mut self.state, operation)
    }

    /// Runs the scenario's next step at once, without waiting for programs, and skips the time that
    /// it would wait for. A step that needs a program's call (`on_call`) or a shell command
    /// (`check`) is skipped and counts as a failure.
    pub fn force_step(&mut self) -> Result<()> {
        self.read_reports()?;
        self.state.player.splits.note(Reaction::Ignored);
        self.state.excuse_postponed_step(self.now());
        match self.player().due() {
            Due::Call => self.state.player.skip_call(self.backend.nodes()),
            Due::Command => self.state.player.skip_command(self.backend.nodes()),
            _ => self.backend.change(&mut self.state, Change::WholeStep)?,
        }
        self.state.log_new_checks(self.backend.nodes().now());
        Ok(())
    }

    /// Answers the programs' pending requests to corosync, and returns whether there were any. A
    /// step that such a call triggers (`on_call`) runs before the call is answered.
    pub(crate) fn serve(&mut self) -> Result<bool> {
        self.read_reports()?;
        let has_served = self.backend.serve(&mut self.state)?;
        if has_served {
            self.state.scheduler.expect_activity();
        }
        Ok(has_served)
    }

    /// Serves the requests that programs have sent before they exited, and their disconnections.
    pub fn drain(&mut self) -> Result<()> {
        loop {
            self.backend.receive_input()?;
            if !self.serve()? {
                return Ok(());
            }
        }
    }

    /// Handles the preload library's new reports. Failed calls of a client library go to the event
    /// log. Crashes, and anything that the simulation cannot model, are stored for the verdict.
    pub(crate) fn read_reports(&mut self) -> Result<()> {
        let lines = self.state.limits.read_reports()?;
        let mut refusals = Vec::new();
        for Report { node, fact } in lines.lines().filter_map(Report::parse) {
            let (at, node) = (self.now(), NodeId(node));
            let scenario = self.state.scenario;
            if !matches!(fact, Fact::Crash { signal, .. } if scenario.allows_abort(128 + signal)) {
                self.state.limits.note(node, fact, self.backend.nodes());
            }
            self.tell_network(node, fact)?;
            self.observe_fact(node, fact);
            let node = Some(node);
            refusals.extend(refusal(fact).map(|event| Record { at, node, event }));
        }
        if !refusals.is_empty() {
            self.state.log.write(&refusals);
        }
        Ok(())
    }

    /// Returns whether a server outside the run owes one of the blocked programs an answer.
    pub(crate) fn examine_outside_calls(&mut self) -> Result<bool> {
        // In lockstep, the reports have just been read with the requests.
        if !self.scheduler().is_in_lockstep() {
            self.read_reports()?;
        }
        let now = self.now();
        let RunState {
            limits, scheduler, ..
        } = &mut self.state;
        Ok(limits.examine_outside_calls(scheduler, now))
    }

    /// Fails if a disk fault or a `clock_step` could not be simulated. `is_end` says that the event
    /// loop is about to return, and adds one test: a power cut can lose unsynced writes only if the
    /// preload library has been able to see every program's calls of fsync.
    pub(crate) fn validate_hardware(&mut self, is_end: bool) -> Result<()> {
        let scheduler = &mut self.state.scheduler;
        if is_end && let Some(disks) = hardware_faults::disks(scheduler) {
            disks.examine_programs();
        }
        Ok(self.state.hardware_faults.validate(scheduler)?)
    }

    /// Takes the signals, starts, power cuts and updates of corosync.conf that operations have
    /// requested for programs. The caller must carry them out.
    pub fn take_program_actions(&mut self) -> Vec<(Target, ProgramAction)> {
        if self.state.programs.has_actions() {
            self.note(Influence::Disturbed);
        }
        std::mem::take(&mut self.state.programs.actions)
    }

    /// Tells the scheduler of something done outside it that may have set threads running, such as
    /// starting or waking a process, or waiting for a debugger. The scheduler must know that before
    /// it lets virtual time advance.
    pub fn note(&mut self, influence: Influence) {
        let is_start = matches!(influence, Influence::Starts(origin) if !origin.is_check);
        if is_start && !self.state.is_step_due_at_program_start() {
            self.state.program_started_at = Some(self.now());
        }
        self.state.scheduler.note(influence);
    }

    /// Call this when a program on `node` has exited with `status`. It logs the program's last
    /// failed calls of the client libraries, and updates two warnings. A child's crash is not
    /// reported separately if `status` already shows its signal. A port that the program found in
    /// use is reported if the program has failed.
    pub fn program_ended(&mut self, node: NodeId, status: i32) {
        // An error can be ignored here, because the next pass of the event loop meets it again.
        let _ = self.read_reports();
        self.state.limits.program_ended(node, status);
    }

    /// Records the result of the command of a step's `check`, and logs it.
    pub fn command_ended(&mut self, result: CommandResult) {
        let now = self.now();
        self.state.player.command_ended(now, result);
        self.state.log_new_checks(now);
    }

    /// Adds a check of the event loop's caller, such as an invariant. The check is also logged if
    /// it has failed or has run a shell command.
    pub fn add_check(&mut self, check: Check) {
        self.state.player.add_check(check);
        self.state.log_new_checks(self.backend.nodes().now());
    }

    pub fn log_event(&mut self, node: NodeId, event: LogEvent) {
        let (at, node) = (self.now(), Some(node));
        self.state.log.write(&[Record { at, node, event }]);
    }

    /// Writes the programs' lines of output to the event log.
    pub fn log(&mut self, records: &[Record]) {
        // Log disk errors first, because the output may be a program's reaction to them.
        let errors = self
            .state
            .hardware_faults
            .take_events(&mut self.state.scheduler);
        if !errors.is_empty() {
            self.state.log.write(&errors);
        }
        self.state.log.write(records);
    }
}
