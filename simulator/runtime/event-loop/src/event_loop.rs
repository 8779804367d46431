//! Contains the event loop, which runs every test cluster.
//!
//! Each pass serves the programs' requests, and then lets one thing happen that can wake a program.
//! In lockstep, the loop first waits until all threads are blocked. It then takes the first of
//! these that there is:
//!
//! 1. a reply that a node holds for a program;
//! 2. a thread of a check, which takes no virtual time;
//! 3. the frames of the programs' own network that are due;
//! 4. a notification that a node holds, if it is due;
//! 5. a reply to a control client, or an action of the caller, such as the start of a program;
//! 6. whatever is due first in virtual time. At equal times, an event of the cluster precedes a
//!    step, and a step precedes a thread.
//!
//! The seed chooses among held replies and notifications. A thread is due when it was woken, plus a
//! delay from the seed; see `waits/release.rs` in `quorate-schedule`.

use std::time::Duration;

use quorate_control_protocol::{ClusterName, Summary};
use quorate_machines::Finding;
use quorate_scenario::Verdict;
use quorate_schedule::{
    Agenda, FIRST_POLL, Findings as _, Influence, Next, Output, POLL, Pace, ProgramsState,
    TimeRequest,
};

use crate::control_server::ControlServer;
use crate::error::Result;
use crate::test_process::{Children, Watchdog};
use crate::testbed::Testbed;
use crate::{advance, judge, lockstep, program_state};

/// The most cluster events that run in a row before programs and control clients are served again.
const BATCH: usize = 1000;

/// The longest sleep of the event loop while virtual time follows the wall clock. The preload
/// library reports events such as crashes by appending to a file, which the loop has to poll.
const REPORT_INTERVAL: Duration = Duration::from_millis(100);

/// The real time for which the event loop may sleep before its next pass. With `None`, it sleeps
/// until a descriptor becomes readable.
type Timeout = Option<Duration>;

const AT_ONCE: Timeout = Some(Duration::ZERO);

/// The reason for which the event loop has returned. The caller may run the loop again.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stop {
    /// `Programs::collect` has asked the loop to return, for example because the programs have
    /// ended, or a signal has arrived.
    Ended,
    /// The stop that a control client or `EventLoop::begin_stop` has begun is over.
    Requested,
}

/// The hooks through which the event loop lets its caller, such as `quorate run`, manage the
/// processes on the nodes. Each pass begins with `collect`, may call `act`, and ends with `follow`.
pub trait Programs {
    /// Collects the programs' output and exit statuses, and the caller's signals. `is_readable`
    /// says whether a watched descriptor may have input. Returns a reason if the loop has to stop.
    fn collect(&mut self, testbed: &mut Testbed<'_>, is_readable: bool) -> Result<Option<Stop>>;

    /// Starts and signals programs as the steps and the control clients have asked in this pass.
    /// Returns the real time after which the next pass is needed.
    fn follow(&mut self, testbed: &mut Testbed<'_>) -> Result<Option<Duration>>;

    /// Returns the process ids of the running commands of checks and properties. Virtual time waits
    /// for them as it waits for programs.
    fn commands(&self) -> Vec<u32> {
        Vec::new()
    }

    /// Returns the virtual time of the caller's next action, such as the restart of a program. The
    /// event loop does not advance time beyond it before it has called [`Self::act`].
    fn next_action(&self, _testbed: &Testbed<'_>) -> Option<Duration> {
        None
    }

    /// Returns a virtual time to which the event loop must advance even at the manual pace. An
    /// example is the deadline by which programs have to exit after SIGTERM.
    fn needed_time(&self) -> Option<Duration> {
        None
    }

    /// Returns whether the caller has something to do, such as ending the run, as soon as the
    /// programs have settled.
    fn awaits_settling(&self, _testbed: &Testbed<'_>) -> bool {
        false
    }

    /// Lets the caller intervene before virtual time advances to `at`. If this returns true, the
    /// event loop runs another pass first, for example so that a debugger can attach. The extra
    /// pass must not change what happens in the run.
    fn intervenes(&mut self, _at: Duration) -> bool {
        false
    }

    /// Performs one action that is due, such as starting or signalling a program, or starting a
    /// property's command. Returns the real time for which the event loop may then sleep, or `None`
    /// if nothing was due.
    ///
    /// Unless virtual time follows the wall clock, the loop calls this only while all programs are
    /// blocked, so the action happens at the same point in every run.
    fn act(&mut self, testbed: &mut Testbed<'_>, is_settled: bool) -> Result<Option<Duration>>;
}

/// Moves a [`Testbed`] forward: serves its programs and control clients, and carries out the
/// scheduler's decisions.
#[derive(Debug)]
pub struct EventLoop<'a> {
    /// The cluster that the loop drives: its nodes, scenario, scheduler and log. This field comes
    /// first, so that the testbed removes its files before the control connections are closed.
    /// Clients take the closed connection to mean that no file is left.
    pub testbed: Testbed<'a>,
    control: ControlServer,
    watchdog: Watchdog,
    children: Children,
}

impl<'a> EventLoop<'a> {
    /// Creates the event loop, and opens the control socket in the cluster's directory. `name` is
    /// the name of a served cluster. Control clients cannot stop a cluster without a name.
    ///
    /// # Errors
    ///
    /// If the socket cannot be created.
    pub fn new(mut testbed: Testbed<'a>, name: Option<ClusterName>) -> Result<Self> {
        testbed.observed.is_served = name.is_some();
        let control = ControlServer::open(&testbed, name)?;
        Ok(Self {
            testbed,
            control,
            watchdog: Watchdog::new(),
            children: Children::default(),
        })
    }

    /// Sets the id of the thread that runs the test, if the cluster is served from within the
    /// test's process.
    pub fn set_test_thread(&mut self, thread: Option<u32>) {
        self.testbed.tests.test_thread = thread;
    }

    /// Sets the id of the cluster's owner: the process that has started a served cluster, and whose
    /// exit ends the cluster.
    pub fn set_owner(&mut self, owner: Option<u32>) {
        self.testbed.observed.owner = owner;
    }

    /// Begins the orderly stop of a served cluster, as if a control client had sent `stop`. The
    /// stop proceeds while the event loop runs.
    pub fn begin_stop(&mut self) {
        // The process id 0 says that no client has asked for the stop.
        self.control.begin_stop(&mut self.testbed, 0);
    }

    /// Sends the summary of a verdict to the control clients that have asked the cluster to stop,
    /// and returns that summary.
    pub fn announce(&mut self, verdict: &Verdict) -> Summary {
        let summary = judge::summary(verdict, &self.testbed);
        self.control.reply_to_stop(&self.testbed, &summary);
        summary
    }

    /// Runs the scenario, and serves programs and control clients, until there is a reason to stop.
    ///
    /// # Errors
    ///
    /// If the system refuses something that the cluster or its programs need.
    pub fn run(&mut self, programs: &mut dyn Programs) -> Result<Stop> {
        let mut is_readable = true;
        loop {
            let stop = programs.collect(&mut self.testbed, is_readable)?;
            self.testbed.validate_hardware(stop.is_some())?;
            if let Some(stop) = stop {
                return Ok(stop);
            }
            // These calls do the work of one pass, in this order. Each returns how soon it needs
            // the next pass.
            let timeouts = [
                self.pass(programs)?,
                self.control.serve(&mut self.testbed, is_readable)?,
                programs.follow(&mut self.testbed)?,
                self.control.send_replies(),
                self.time_children(),
                self.explain_hangs(),
                self.testbed.frame_timeout(),
            ];
            if self.control.continue_stop(&mut self.testbed) {
                judge::observe(&mut self.testbed)?;
                self.testbed.validate_hardware(true)?;
                return Ok(Stop::Requested);
            }
            is_readable = self.wait(timeouts.into_iter().flatten().min())?;
        }
    }

    /// Blocks until a program sends something, a watched descriptor is readable, or the timeout
    /// expires. Returns whether a watched descriptor may be readable.
    fn wait(&mut self, timeout: Option<Duration>) -> Result<bool> {
        // A report of the preload library does not wake the loop, and is logged with the time at
        // which it is read. So the wait must be short.
        let limit = self
            .testbed
            .scheduler()
            .follows_wall_clock()
            .then_some(REPORT_INTERVAL);
        self.testbed
            .backend
            .wait(timeout.into_iter().chain(limit).min())
    }

    /// Returns the real time until virtual time must advance for a child of a C test.
    fn time_children(&mut self) -> Timeout {
        let scheduler = self.testbed.scheduler();
        if scheduler.pace() != Pace::Manual {
            return None;
        }
        let deadlines = scheduler.findings().deadlines_of_processes();
        let left = self.children.update(self.testbed.now(), &deadlines)?;
        Some(if left.is_zero() { POLL } else { left })
    }

    /// Looks for tests that are stuck in a call of a client library, and writes the likely reason
    /// to their standard error. Returns the real time until the next such check, or `None` under
    /// `quorate run` and with real daemons, where nothing is checked.
    fn explain_hangs(&mut self) -> Timeout {
        if self.control.belongs_to_run() {
            return None;
        }
        let testbed = &mut self.testbed;
        let is_time_stopped = testbed.scheduler().pace() == Pace::Manual
            && !self.control.has_waits()
            && !self.children.has_deadline()
            && !advance::agenda(testbed, Agenda::default()).has_programs;
        let daemons = testbed.backend.daemons()?;
        Some(
            self.watchdog
                .check(daemons, testbed.tests.test_thread, is_time_stopped),
        )
    }

    /// Does the main work of a pass: serves the programs' requests, and advances the cluster unless
    /// a program is still running.
    fn pass(&mut self, programs: &mut dyn Programs) -> Result<Timeout> {
        let scheduler = self.testbed.scheduler();
        let pace = scheduler.pace();
        let is_in_lockstep = scheduler.is_in_lockstep();
        // Catch up with the wall clock first, so that a request is served at the virtual time of
        // its arrival.
        if matches!(pace, Pace::Real(_)) && self.catch_up(programs)? {
            return Ok(AT_ONCE);
        }
        // Without lockstep, answer the programs' requests as they arrive.
        if !is_in_lockstep && self.testbed.serve()? {
            if pace == Pace::Idle {
                // Wait briefly before examining threads, because the program's next request often
                // arrives sooner.
                return Ok(Some(FIRST_POLL));
            }
            programs.follow(&mut self.testbed)?;
        }
        // Tests can start processes in a served cluster at any time, so look for new ones.
        if !self.control.belongs_to_run() {
            if let Some(daemons) = self.testbed.backend.daemons() {
                self.testbed.tests.update(daemons);
            }
            self.testbed.observe_clients();
        }

        let commands = programs.commands();
        self.testbed.collect_frames(!commands.is_empty())?;
        let agenda = self.agenda(programs);
        // Find out whether all programs are blocked. In lockstep, requests are answered only then.
        // Time may skip only if the deadline of every thread is known too.
        let mut state = program_state::poll(&mut self.testbed, &agenda, &commands, &self.control)?;
        if state == ProgramsState::Blocked {
            if is_in_lockstep && let Some(timeout) = lockstep::serve(&mut self.testbed)? {
                return Ok(Some(timeout));
            }
            let is_answer_due = self.testbed.examine_outside_calls()?;
            let scheduler = &mut self.testbed.state.scheduler;
            state = scheduler.examine_deadlines(&agenda, is_answer_due);
            program_state::count_stalls(&mut self.testbed)?;
        }
        match state {
            ProgramsState::Running => return Ok(Some(self.testbed.state.scheduler.next_poll())),
            // While a program waits by the wall clock, it can wake at any moment, so waking one
            // program at a time is pointless.
            ProgramsState::WallClock if is_in_lockstep => lockstep::release_all(&mut self.testbed)?,
            ProgramsState::Blocked | ProgramsState::WallClock | ProgramsState::Busy => {}
        }
        judge::observe(&mut self.testbed)?;
        self.advance(programs, state)
    }

    /// Runs the events, steps and actions that are due, in the order of virtual time, until a
    /// program may have been woken. `state` says whether all programs were found blocked.
    fn advance(&mut self, programs: &mut dyn Programs, state: ProgramsState) -> Result<Timeout> {
        // Discard earlier activity, so that the loop below sees only what it causes itself.
        advance::take_activity(&mut self.testbed);
        // A thread that takes no virtual time, such as that of a check, runs first.
        if let Some(timeout) = self.testbed.state.scheduler.wake_urgent() {
            return Ok(Some(timeout));
        }
        for _ in 0..BATCH {
            // Programs that are not all blocked are not examined again, or time might never advance.
            if self.testbed.deliver_frames()? && state == ProgramsState::Blocked {
                return Ok(AT_ONCE);
            }
            if state == ProgramsState::Blocked {
                program_state::observe_traffic(&mut self.testbed);
            }
            // Try items 4 to 6 of the list at the top of this file. Each call acts if it can, and
            // then the programs get to react.
            if lockstep::release(&mut self.testbed, Output::Event)? {
                return Ok(AT_ONCE);
            }

            let agenda = self.agenda(programs);
            let is_settled = agenda.is_settled && state != ProgramsState::Busy;
            if self.control.reply(&mut self.testbed, is_settled) {
                return Ok(AT_ONCE);
            }
            if let Some(timeout) = programs.act(&mut self.testbed, is_settled)? {
                self.testbed.note(Influence::Acted);
                return Ok(Some(timeout));
            }
            assert!(
                agenda.action.is_none_or(|at| at > agenda.now),
                "an action that is due precedes the advance of time"
            );

            let next = self.testbed.state.scheduler.next(state, &agenda);
            let until = match next {
                Next::Wait { .. } => Duration::MAX,
                next => agenda.time_of(next),
            };
            match self.testbed.inspect_networks(until) {
                _ if state != ProgramsState::Blocked => {}
                Finding::Change => return Ok(AT_ONCE),
                Finding::AwaitsKernel => return Ok(Some(POLL)),
                Finding::Nothing => {}
            }
            if programs.intervenes(agenda.time_of(next)) {
                return Ok(AT_ONCE);
            }
            advance::perform(&mut self.testbed, next, state)?;
            // Continue with the batch only while nothing has happened that a program could notice.
            match next {
                Next::Event | Next::Time(_) if !advance::take_activity(&mut self.testbed) => {}
                Next::Event | Next::Time(_) | Next::Step | Next::WholeStep => break,
                Next::Deadline(_) => return Ok(Some(self.testbed.state.scheduler.next_poll())),
                Next::Wait { timeout, .. } => return Ok(timeout),
            }
        }
        Ok(AT_ONCE)
    }

    /// Advances virtual time to the wall clock at the real pace, and runs the events that have
    /// become due. Returns true if it has stopped early after a step, whose signals the caller must
    /// deliver to the programs first.
    fn catch_up(&mut self, programs: &dyn Programs) -> Result<bool> {
        for _ in 0..BATCH {
            let agenda = self.agenda(programs);
            let scheduler = &mut self.testbed.state.scheduler;
            let next = scheduler.next(ProgramsState::Busy, &agenda);
            advance::perform(&mut self.testbed, next, ProgramsState::Busy)?;
            if next != Next::Event {
                return Ok(next == Next::WholeStep);
            }
        }
        Ok(false)
    }

    /// Builds the scheduler's agenda: when the next event, step and action are due, and how far the
    /// caller, the control clients and the tests need virtual time to advance.
    fn agenda(&self, programs: &dyn Programs) -> Agenda {
        let mut requested = Agenda {
            action: programs.next_action(&self.testbed),
            awaits_settling: programs.awaits_settling(&self.testbed),
            ..Agenda::default()
        };
        self.control
            .add_time_requests(&self.testbed, &mut requested);
        if let (Some(time), Pace::Manual) =
            (programs.needed_time(), self.testbed.scheduler().pace())
        {
            requested.time_request = TimeRequest::Time(time);
        }
        let mut agenda = advance::agenda(&self.testbed, requested);
        let scheduler = self.testbed.scheduler();
        // A test that is inside a call of libncssdk cannot ask for time, so ask on its behalf.
        if scheduler.pace() == Pace::Manual && !self.control.has_waits_that_end() {
            let wake_up = scheduler.next_wake_up(&agenda);
            match self.testbed.tests.time_request(&agenda, wake_up) {
                TimeRequest::None => {}
                TimeRequest::Settled if agenda.is_settled => {}
                request => agenda.time_request = request,
            }
        }
        if let Some(time) = self.children.due()
            && !scheduler.is_skipping(&agenda)
        {
            agenda.time_request = TimeRequest::Time(time);
        }
        agenda
    }
}
