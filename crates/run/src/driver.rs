//! A cluster with its scenario: carries out what the loop has decided, and shows the cluster to the loop's caller.

use std::fmt;
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use quorate_ipc::server::Shortage;
use quorate_proto::CsError;
use quorate_scenario::log::{LogEvent, Record};
use quorate_scenario::message::Refusal;
use quorate_scenario::{
    Check, CheckCommand, CommandResult, Coverage, Libraries, NodeId, Nodes, Observations,
    Operation, OriginalUses, ProgramAction, Report, Scenario, Target,
};
use quorate_schedule::{
    Activity, Agenda, Deed, Findings as _, Goal, Influence, Next, Output, Pace, Scheduler, State,
    StepDue, process,
};
use quorate_sim::daemon::{ClientProcess, DaemonError, Overflow, SimDaemons};
use quorate_sim::scenario::{Due, Player};

use crate::attached::Attached;
use crate::backend::{Backend, Change};
use crate::control::Control;
use crate::error::Result;
use crate::event_loop::Programs;
use crate::log::EventLog;
use crate::machines::{self, Machines};
use crate::node_programs::NodeProgram;
use crate::run_state::RunState;
use crate::test_process::{TestProcesses, Watchdog};

/// A cluster with its scenario, its scheduler and its log.
pub struct Driver<'a> {
    /// They are killed before the daemons end.
    attached: Attached,
    backend: Box<dyn Backend>,
    state: RunState<'a>,
    /// Whether a notice has named a full queue.
    has_overflowed: bool,
    /// When the caller has last started a program.
    started_at: Option<Duration>,
    tests: TestProcesses,
    watchdog: Watchdog,
}

impl fmt::Debug for Driver<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let driver = &mut f.debug_struct("Driver");
        driver.field("now", &self.now()).finish_non_exhaustive()
    }
}

/// What the loop does.
impl<'a> Driver<'a> {
    /// Starts the nodes as the scenario says. Time passes until they have formed a cluster.
    ///
    /// # Errors
    ///
    /// If the configuration is contradictory, or the system refuses sockets or daemons.
    pub fn start(
        mut backend: Box<dyn Backend>,
        scheduler: Scheduler,
        scenario: &'a Scenario,
        log: EventLog<'a>,
    ) -> Result<Self> {
        let mut state = RunState::new(scenario, scheduler, log);
        let mut operations = scenario.operations();
        if let Some(reason) = operations.find_map(|it| machines::refusal(it, &mut state.scheduler))
        {
            return Err(std::io::Error::other(format!("{}: {reason}", scenario.file)).into());
        }
        backend.start(&mut state)?;
        state.player.begin(backend.nodes().now());
        Ok(Self {
            attached: Attached::default(),
            backend,
            state,
            has_overflowed: false,
            started_at: None,
            tests: TestProcesses::default(),
            watchdog: Watchdog::new(),
        })
    }

    /// Completes what the caller and the control clients wait for with what is due in the cluster and the scenario.
    pub(crate) fn agenda(&self, wishes: Agenda) -> Agenda {
        let (outlook, due) = (self.backend.outlook(), self.player().due());
        let mut agenda = Agenda {
            now: self.now(),
            event: outlook.event,
            is_event_awaited: outlook.is_event_awaited,
            awaits_settling: wishes.awaits_settling || due == Due::Idle,
            has_programs: self
                .state
                .programs
                .processes()
                .chain(self.attached.processes())
                .next()
                .is_some(),
            ..wishes
        };
        let has_traffic = outlook.has_traffic || self.scheduler().has_traffic();
        let wake_ups = [self.scheduler().next_wake_up(&agenda), agenda.action];
        let wake_up = wake_ups.into_iter().flatten().min();
        agenda.is_settled = outlook.is_stable
            && !self.tests.are_busy()
            && self
                .state
                .settling
                .is_over(agenda.now, has_traffic, wake_up);
        agenda.step = match due {
            // A step does not overtake the start of a program, which takes some turns.
            Due::At(at) if Some(at) == self.started_at => {
                StepDue::At(self.scheduler().after_turns(at))
            }
            Due::At(at) => StepDue::At(at),
            Due::Idle if outlook.is_stable && !agenda.is_settled => {
                StepDue::Settled(self.player().latest())
            }
            Due::Idle => StepDue::Settled(None),
            Due::Call | Due::Command | Due::Finished => StepDue::Never,
        };
        agenda
    }

    /// How far time has to advance for a test that is in a call of libncssdk.
    pub(crate) fn goal_of_calls(&self, agenda: &Agenda) -> Goal {
        match self.scheduler().pace() {
            Pace::Manual => self
                .tests
                .goal(agenda, self.scheduler().next_wake_up(agenda)),
            Pace::Idle | Pace::Real(_) => Goal::None,
        }
    }

    /// Takes over what libncssdk has reported of the tests that control this cluster.
    pub(crate) fn update_tests(&mut self) {
        if let Some(daemons) = self.backend.daemons() {
            self.tests.update(daemons);
        }
    }

    /// Tells those tests why they hang. Returns the real time until the next call.
    pub(crate) fn explain_hangs(&mut self, is_time_requested: bool) -> Option<Duration> {
        let is_time_stopped = self.scheduler().pace() == Pace::Manual
            && !is_time_requested
            && !self.agenda(Agenda::default()).has_programs;
        let daemons = self.backend.daemons()?;
        Some(
            self.watchdog
                .look(daemons, self.tests.test_thread, is_time_stopped),
        )
    }

    /// Answers the requests of programs, and returns whether there were any. A step that waits for a call runs before the
    /// call is served.
    pub(crate) fn serve(&mut self) -> Result<bool> {
        let has_served = self.backend.serve(&mut self.state)?;
        if has_served {
            self.state.scheduler.expect_activity();
        }
        Ok(has_served)
    }

    /// Finds out what the programs do. They are not blocked while anything of theirs waits for the loop.
    pub(crate) fn examine(
        &mut self,
        agenda: &Agenda,
        programs: &dyn Programs,
        control: &Control,
    ) -> Result<State> {
        let RunState {
            scheduler,
            programs: own,
            ..
        } = &mut self.state;
        scheduler.accept_waits()?;
        if scheduler.is_in_lockstep() && programs.commands().is_empty() {
            scheduler.note(Influence::ChecksEnded);
        }
        self.backend.delay_retries(scheduler.is_skipping(agenda));
        let state = scheduler.examine(agenda, &|| {
            let mut processes = self.backend.processes();
            processes.supervisors = own.processes().collect();
            processes.started = programs.commands();
            processes
                .started
                .extend(own.processes().chain(self.attached.processes()));
            processes.ignored = control.waiting_processes();
            processes.ignored.extend(self.tests.waiting_processes());
            processes
        })?;
        if let Some(program) = scheduler.findings_mut().take_concurrent_sender() {
            let failure = "two threads have called cpg_mcast_joined on one handle at once. corosync's libcpg has no lock for \
                           that, so that messages can be corrupted";
            let name = format!("{program}: one thread at a time sends on a handle");
            self.add_check(Check::new(name, agenda.now, Some(failure.to_owned())));
        }
        let syncs =
            machines::disks(&mut self.state.scheduler).map(|it| std::mem::take(&mut it.syncs));
        for node in syncs.into_iter().flatten() {
            self.backend.count_fsync(&mut self.state, NodeId(node))?;
        }
        if state == State::Blocked {
            let are_tests_blocked = self.tests.examine();
            if !are_tests_blocked {
                return Ok(State::Running);
            }
        }
        // A control client may be waiting for the exit of an attached program.
        if state == State::Blocked && (self.attached.remove_exited() || self.backend.has_input()?) {
            return Ok(State::Running);
        }
        Ok(state)
    }

    /// Serves blocked programs, and releases one reply. Returns a timeout if they have to be examined again.
    pub(crate) fn serve_in_lockstep(&mut self) -> Result<Option<Duration>> {
        let position = self.player().position();
        let has_served = self.serve()?;
        if let Some(process) = self.backend.take_woken() {
            self.state.scheduler.note(Influence::Woke(process));
            return Ok(Some(Duration::ZERO));
        }
        // The caller carries out its part of a step before a program continues.
        let has_stepped = position != self.player().position() || self.state.programs.has_actions();
        let may_notice = has_served && self.scheduler().has_spinning();
        if has_stepped || self.backend.take_activity() || may_notice {
            return Ok(Some(Duration::ZERO));
        }
        Ok(self.release(Output::Reply)?.then_some(Duration::ZERO))
    }

    /// In lockstep, sends the outputs that the scheduler chooses, which wake one process. Returns whether there were any.
    pub(crate) fn release(&mut self, kind: Output) -> Result<bool> {
        let now = self.now();
        let Some(release) = self.state.scheduler.release(kind, now) else {
            return Ok(false);
        };
        self.state.player.activity();
        self.backend.release(&mut self.state, &release)?;
        Ok(true)
    }

    /// In lockstep, serves programs and sends them all that is due, although one may be running.
    pub(crate) fn release_all(&mut self) -> Result<()> {
        self.backend.has_input()?;
        self.serve()?;
        while self.release(Output::Reply)? || self.release(Output::Event)? {}
        Ok(())
    }

    /// Records a moment at which all programs are blocked, for the decision whether they have settled.
    pub(crate) fn observe_traffic(&mut self) {
        let outlook = self.backend.outlook();
        let has_traffic = outlook.has_traffic || self.scheduler().has_traffic();
        let now = self.now();
        self.state
            .settling
            .observe(now, has_traffic, outlook.delayed_until);
    }

    /// Carries out a decision of the scheduler, which it has made while the programs were in this state.
    pub(crate) fn perform(&mut self, next: Next, programs: State) -> Result<()> {
        let before = self.now();
        let change = match next {
            Next::Wait(until, _) if until <= before => return Ok(()),
            Next::Time(until) | Next::Deadline(until) | Next::Wait(until, _) => {
                Change::Until(until)
            }
            Next::Event => Change::Event,
            Next::Step => Change::Step,
            Next::WholeStep => Change::WholeStep,
        };
        if self.scheduler().is_in_lockstep()
            && self.started_at.map(Due::At) == Some(self.player().due())
        {
            self.excuse_steps();
        }
        let is_activity = matches!(next, Next::Event | Next::Time(_) | Next::Deadline(_));
        if is_activity || programs != State::Blocked {
            self.state.player.activity();
        }
        self.backend.change(&mut self.state, change)?;
        assert!(self.now() >= before, "time never goes back");
        if let Next::Deadline(deadline) = next {
            assert!(self.now() >= deadline, "a wait never ends early");
            self.state.scheduler.wake();
        }
        Ok(())
    }

    /// Whether a program or the caller may react to what has happened since the last call.
    pub(crate) fn take_activity(&mut self) -> bool {
        self.backend.take_activity()
            || self.scheduler().has_spinning()
            || self.state.programs.has_actions()
    }

    /// Blocks until a program sends something, a watched descriptor is readable, or the timeout expires. Returns whether
    /// a watched descriptor may be readable.
    pub(crate) fn wait(&mut self, timeout: Option<Duration>) -> Result<bool> {
        self.backend.wait(timeout)
    }

    /// Fails if the disks or dates have not done what they should. At the end, this includes all programs that have run.
    pub(crate) fn validate_machines(&mut self, is_end: bool) -> Result<()> {
        let scheduler = &mut self.state.scheduler;
        if let (Some(disks), true) = (machines::disks(scheduler), is_end) {
            disks.examine_programs();
        }
        Ok(self.state.machines.validate(scheduler)?)
    }

    pub(crate) fn scheduler_mut(&mut self) -> &mut Scheduler {
        &mut self.state.scheduler
    }

    pub(crate) fn state(&self) -> &RunState<'a> {
        &self.state
    }

    pub(crate) fn attached(&mut self) -> &mut Attached {
        &mut self.attached
    }

    pub(crate) fn is_attached(&self, process: u32) -> bool {
        self.attached.processes().any(|other| other == process)
    }

    pub(crate) fn is_stable(&self) -> bool {
        self.backend.outlook().is_stable
    }
}

/// What the loop's caller may see and do. Errors mean that the system refuses sockets or daemons.
impl<'a> Driver<'a> {
    /// The nodes, simulated or real.
    #[must_use]
    pub fn nodes(&self) -> &dyn Nodes {
        self.backend.nodes()
    }

    /// What differs between simulated and real nodes.
    #[must_use]
    pub fn backend(&self) -> &dyn Backend {
        &*self.backend
    }

    /// The virtual time.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.nodes().now()
    }

    /// The scenario's progress.
    #[must_use]
    pub fn player(&self) -> &Player<'a> {
        &self.state.player
    }

    /// The scheduler of the programs.
    #[must_use]
    pub fn scheduler(&self) -> &Scheduler {
        &self.state.scheduler
    }

    /// The cluster's directory.
    #[must_use]
    pub fn directory(&self) -> &Path {
        self.backend.server().runtime_dir()
    }

    /// The directory of a node's sockets.
    #[must_use]
    pub fn run_dir(&self, node: NodeId) -> PathBuf {
        quorate_sim::daemon::run_dir(self.directory(), node)
    }

    /// Makes the loop begin a pass when this descriptor is readable, until it is closed.
    pub fn watch_fd(&self, fd: BorrowedFd<'_>) -> Result<()> {
        Ok(self.backend.server().watch(fd).map_err(DaemonError::from)?)
    }

    /// Runs an operation beside the scenario. Returns the answer of votequorum, if it is a request to that.
    pub fn operate(
        &mut self,
        operation: &Operation,
    ) -> Result<std::result::Result<CsError, Refusal>> {
        self.backend.operate(&mut self.state, operation)
    }

    /// Names the thread that runs the test, if the cluster is in the test's process.
    pub fn set_test_thread(&mut self, thread: Option<u32>) {
        self.tests.test_thread = thread;
    }

    /// See [`Player::excuse`].
    pub fn excuse_steps(&mut self) {
        let now = self.now();
        self.state.player.excuse(now);
    }

    /// See [`Player::expect_interference`].
    pub fn expect_interference(&mut self) {
        self.state.player.expect_interference();
    }

    /// Serves what programs have sent before they exited, and their disconnections.
    pub fn drain(&mut self) -> Result<()> {
        loop {
            self.backend.has_input()?;
            if !self.serve()? {
                return Ok(());
            }
        }
    }

    /// Runs the next step now, without waiting for programs, and skips the time that it waits for. A step that waits for a
    /// call or has a command is left out, as a failure.
    pub fn force_step(&mut self) -> Result<()> {
        match self.player().due() {
            Due::Call => self.state.player.skip_call(self.backend.nodes()),
            Due::Command => self.state.player.skip_command(self.backend.nodes()),
            _ => self.backend.change(&mut self.state, Change::WholeStep)?,
        }
        self.state.log_new_checks(self.backend.nodes().now());
        Ok(())
    }

    /// The command that the caller has to run now, if the scenario waits for one.
    pub fn start_command(&mut self) -> Option<&'a CheckCommand> {
        self.state.player.start_command(self.backend.nodes().now())
    }

    /// Takes the result of that command.
    pub fn command_ended(&mut self, result: CommandResult) {
        let now = self.now();
        self.state.player.command_ended(now, result);
        self.state.log_new_checks(now);
    }

    /// Names the programs that operations act on. Virtual time waits for those that run.
    pub fn set_programs(&mut self, programs: Vec<NodeProgram>) {
        self.state.programs.all = programs;
    }

    /// What operations have done to programs since the last call, which the caller has to carry out.
    pub fn take_program_actions(&mut self) -> Vec<(Target, ProgramAction)> {
        if self.state.programs.has_actions() {
            self.note(Influence::Disturbed);
        }
        std::mem::take(&mut self.state.programs.actions)
    }

    /// Writes an event of a node to the log.
    pub fn log_event(&mut self, node: NodeId, event: LogEvent) {
        let (at, node) = (self.now(), Some(node));
        self.state.log.write(&[Record { at, node, event }]);
    }

    /// Writes events to the log.
    pub fn log(&mut self, records: &[Record]) {
        // They may be a program's reaction to an error of its disk.
        let errors = self.state.machines.take_events(&mut self.state.scheduler);
        if !errors.is_empty() {
            self.state.log.write(&errors);
        }
        self.state.log.write(records);
    }

    /// Writes checks to the log that are not part of the scenario's report.
    pub fn log_checks(&mut self, checks: &[Check]) {
        self.state
            .log
            .write_checks(self.backend.nodes().now(), checks);
    }

    /// Adds the result of the caller's own examination to the report, the status and the log.
    pub fn add_check(&mut self, check: Check) {
        self.state.player.add_check(check);
        self.state.log_new_checks(self.backend.nodes().now());
    }

    /// Why the event log is incomplete, if it is.
    #[must_use]
    pub fn log_error(&self) -> Option<&str> {
        self.state.log.error()
    }

    /// What the machine lacks, if programs have failed to connect or cannot be examined because of it.
    #[must_use]
    pub fn shortage(&self) -> Option<&Shortage> {
        let of_threads = self.scheduler().findings().shortage();
        self.backend.server().shortage().or(of_threads)
    }

    /// The first connection that a simulated node has closed because its queue was full.
    pub fn overflow(&mut self) -> Option<Overflow> {
        self.backend.daemons()?.overflow()
    }

    /// New messages to the user: one for each program that does not run in virtual time, and one about a full queue.
    pub fn take_notices(&mut self) -> Vec<String> {
        let mut notices = std::mem::take(&mut self.state.scheduler.notices.messages);
        notices.extend(
            self.state
                .scheduler
                .findings_mut()
                .take_warning()
                .map(str::to_owned),
        );
        if let (Some(overflow), false) = (self.overflow(), self.has_overflowed) {
            notices.push(overflow.to_string());
            self.has_overflowed = true;
        }
        notices
    }

    /// Takes note of what the caller does to programs.
    pub fn note(&mut self, influence: Influence) {
        if matches!(influence, Influence::Starts(origin) if !origin.is_check) {
            self.started_at = Some(self.now());
        }
        self.state.scheduler.note(influence);
    }

    /// What programs have done, if the scheduler has recorded it.
    pub fn take_activities(&mut self) -> Vec<Activity> {
        let activities = self.state.scheduler.findings_mut().activities();
        activities.and_then(Option::take).unwrap_or_default()
    }

    /// The processes that have connected since the last call, if the daemons record them.
    pub fn take_new_processes(&mut self) -> Vec<u32> {
        let daemons = self.backend.daemons();
        let new = daemons.map_or(Vec::new(), SimDaemons::take_new_processes);
        let at = self.now();
        if let Some(Some(activities)) = self.state.scheduler.findings_mut().activities() {
            activities.extend(new.iter().map(|&process| Activity {
                at,
                program: process::name(process),
                deed: Deed::Connects,
            }));
        }
        new
    }

    /// How the recorded processes have used each service; `None` with real daemons, which do not tell.
    pub fn client_processes(&mut self) -> Option<Vec<ClientProcess>> {
        // A program that wakes up by the clock may read the messages since the last change then.
        let since = if self.scheduler().has_deadline() {
            self.state.settling.changed_at()
        } else {
            Duration::MAX
        };
        Some(self.backend.daemons()?.client_processes(since))
    }

    /// Whether a node's real corosync is down, or has started so recently that programs may not have noticed its absence.
    #[must_use]
    pub fn has_lately_lacked_corosync(&self, node: NodeId) -> bool {
        let since = self.backend.serves_since(node);
        since.is_none_or(|since| self.now() < since + self.state.scenario.settle)
    }

    /// Whether a node's disk has made a call fail since this time.
    pub fn has_disk_failed(&mut self, node: NodeId, since: Duration) -> bool {
        let at = machines::disks(&mut self.state.scheduler).and_then(|all| all.failed_at(node.0));
        at.is_some_and(|at| Duration::from_nanos(at) >= since)
    }

    /// The results of the scenario, given the exit status of the program.
    pub fn report(&mut self, exit_code: Option<i32>) -> Report {
        let trace = self.backend.daemons().map(SimDaemons::client_trace);
        let mut player = self.player().clone();
        player.check_final_events(self.now(), &trace.unwrap_or_default());
        let mut report = player.finish(self.nodes(), exit_code);
        report
            .checks
            .extend(Machines::unexamined(self.now(), &mut self.state.scheduler));
        if self.state.scenario.libraries == Libraries::Quorate {
            for warning in OriginalUses::of(self.directory()).warnings() {
                report
                    .checks
                    .push(Check::skipped("Quorate's libraries", self.now(), warning));
            }
        }
        report
    }

    /// Records [`Self::observations`] from now on.
    pub fn begin_observations(&mut self) {
        if let Some(daemons) = self.backend.daemons() {
            daemons.record_behaviours();
            self.state.player.record_points();
        }
    }

    /// See [`Player::end_steps`].
    pub fn end_steps(&mut self) {
        self.state.player.end_steps();
    }

    /// What a search derives further histories from.
    pub fn observations(&mut self) -> Observations {
        let daemons = self.backend.daemons();
        let behaviours = daemons.iter().flat_map(|daemons| daemons.behaviours());
        self.state.player.observations(behaviours)
    }

    /// The date that programs see, unless `clock_step` has changed theirs.
    #[must_use]
    pub fn date(&self) -> SystemTime {
        match self.state.scenario.date {
            Some(start) if self.scheduler().can_skip() => start + self.now(),
            _ => SystemTime::now(),
        }
    }

    /// What has reached the programs so far, without the operations.
    pub fn coverage(&mut self) -> Coverage {
        let reached = self.backend.daemons().map(|daemons| daemons.coverage());
        let mut coverage = self.state.machines.coverage.clone();
        coverage.merge(reached.unwrap_or_default());
        coverage.triggers = self.player().triggers().clone();
        coverage
    }
}
