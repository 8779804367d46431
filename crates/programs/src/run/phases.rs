//! Leads a run from its first step to the end of its programs, as the loop's caller.

use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use nix::sys::signalfd::SignalFd;
use quorate_run::{Driver, DriverError, Programs, Standstill, Stop};
use quorate_scenario::{Check, Operation, Scenario};
use quorate_schedule::{Influence, POLL, Pace};
use quorate_sim::scenario::Due;

use super::Ending;
use super::command::RunningCommand;
use super::lull::Lull;
use super::properties::{Goal, Properties};
use super::repairs::{repairs, revivals};
use crate::debugger::Debugger;
use crate::launch::{self, TERMINATION_TIMEOUT};
use crate::output::Console;
use crate::signals;
use crate::supervisor::{Program, Supervisor};

type Result<T> = std::result::Result<T, DriverError>;

/// How long a busy program may delay SIGTERM for the next one, unless the order has to repeat.
const BUSY_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a property's command is left alone, unless it calls corosync, sleeps or ends. Examining it costs as much as
/// running it. The output of any command is trimmed at this interval.
const COMMAND_TIME: Duration = Duration::from_millis(20);

/// The interval at which a program at a breakpoint is examined.
const DEBUGGER_POLL: Duration = Duration::from_millis(3);

/// How far a run has got after its last step. Each phase ends when the programs have settled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Steps run, or the last one has.
    Steps,
    /// The repairs that precede this goal have been made.
    Repaired(Goal),
    /// The goal's properties are tried until they hold. After the last goal, the run continues for as long as its main
    /// program.
    Awaiting(Goal),
    /// The invariants are examined for the last time.
    Concluding,
    /// The programs are sent SIGTERM. It has the moments at which the first and the last one received it.
    Terminating(Instant, Option<Instant>),
}

/// What the loop is run for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The main program runs to its end, or all programs do.
    Programs,
    /// The steps and properties that are left then run. Steps do not wait for programs.
    Remainder,
    /// The programs that are left then end.
    Cleanup,
}

/// The programs, checks and properties of a run.
pub(super) struct Run<'a, 'b> {
    scenario: &'a Scenario,
    ending: &'b Ending,
    pub(super) programs: &'b mut Supervisor<'a>,
    pub(super) properties: Properties<'a>,
    signals: &'b SignalFd,
    console: &'b dyn Console,
    pub(super) purpose: Purpose,
    phase: Phase,
    /// The command that the scenario waits for.
    command: Option<RunningCommand>,
    lull: Lull,
    standstill: Standstill,
    /// The programs that misused corosync until the scenario ended.
    pub(super) misuse: Option<Vec<Check>>,
    /// When the real time of the run is over, and what the run then waited for.
    deadline: Option<Instant>,
    pub(super) timed_out: Option<String>,
    pub(super) interrupted: Option<Signal>,
    pub(super) debugger: Option<Debugger<'b>>,
}

impl Programs for Run<'_, '_> {
    fn collect(&mut self, driver: &mut Driver<'_>, is_readable: bool) -> Result<Option<Stop>> {
        if is_readable {
            self.read(driver)?;
        }
        self.wait_for_debugger(driver)?;
        let stop = match self.purpose {
            Purpose::Programs => self
                .failure(driver)
                .or(self.are_done().then_some(Stop::Ended)),
            Purpose::Remainder => self.force_steps(driver)?,
            Purpose::Cleanup => return Ok(self.programs.have_ended().then_some(Stop::Ended)),
        };
        if stop.is_some() {
            return Ok(stop);
        }
        if let Some(shortage) = driver.shortage() {
            return Err(std::io::Error::other(shortage.to_string()).into());
        }
        self.collect_command(driver)?;
        if !driver.scheduler().is_in_lockstep() && !self.is_action_due(driver) {
            // Its moment cannot be repeated anyway, so it need not wait for the programs to block.
            self.start_command(driver)?;
        }
        Ok(None)
    }

    fn follow(&mut self, driver: &mut Driver<'_>) -> Result<Option<Duration>> {
        self.follow_steps(driver)?;
        let report = |message: &str| self.console.report(message);
        driver
            .take_notices()
            .iter()
            .for_each(|notice| report(notice));
        let mut timeouts = Vec::new();
        if self.programs.has_running() || !self.commands().is_empty() {
            let is_bounded = match self.phase {
                _ if self.is_debugged() => true,
                Phase::Steps => false,
                Phase::Awaiting(_) => self.properties.awaited().is_some(),
                Phase::Repaired(_) | Phase::Concluding | Phase::Terminating(..) => true,
            };
            timeouts.extend(self.standstill.observe(driver, is_bounded, report));
        }
        let has_no_caller = self.programs.have_ended() && self.programs.main().is_none();
        if has_no_caller
            && driver.player().due() == Due::Call
            && self.purpose != Purpose::Cleanup
            && !self.is_action_due(driver)
        {
            driver.force_step()?;
            timeouts.push(Duration::ZERO);
        }
        for command in self.running_commands() {
            command.trim_output()?;
            timeouts.push(COMMAND_TIME);
        }
        if let Phase::Terminating(..) = self.phase {
            self.hasten_termination();
            timeouts.push(POLL);
        }
        if let (Some(deadline), None) = (self.deadline, &self.timed_out) {
            timeouts.push(deadline.saturating_duration_since(Instant::now()));
        }
        Ok(timeouts.into_iter().min())
    }

    fn commands(&self) -> Vec<u32> {
        self.running_commands()
            .filter_map(RunningCommand::process)
            .collect()
    }

    fn next_action(&self, now: Duration) -> Option<Duration> {
        let is_over =
            self.is_terminating() || self.interrupted.is_some() || self.timed_out.is_some();
        let properties = if is_over {
            None
        } else {
            self.properties.due(now)
        };
        self.programs.due(now).into_iter().chain(properties).min()
    }

    fn awaits_settling(&self, driver: &Driver<'_>) -> bool {
        let is_main_running = self
            .programs
            .main()
            .is_some_and(|main| main.ended().is_none());
        match self.phase {
            Phase::Terminating(..) => true,
            _ if driver.player().due() != Due::Finished || self.properties.is_busy() => false,
            Phase::Awaiting(_) if self.properties.is_unmet() => false,
            Phase::Steps if self.programs.iter().any(Program::awaits_restart_after_step) => false,
            Phase::Steps | Phase::Awaiting(_) => {
                self.properties.awaited().is_some() || self.ending.stops_at_end || !is_main_running
            }
            Phase::Repaired(_) | Phase::Concluding => true,
        }
    }

    fn intervenes(&mut self, at: Duration) -> bool {
        self.debugger.as_mut().is_some_and(|it| it.approach(at))
    }

    fn act(&mut self, driver: &mut Driver<'_>, is_settled: bool) -> Result<Option<Duration>> {
        self.programs.show_syslog(driver);
        if self.is_action_due(driver) {
            return self.run_action(driver).map(Some);
        }
        let has_acted = (self.purpose != Purpose::Cleanup && self.start_command(driver)?)
            || (is_settled && self.awaits_settling(driver) && self.begin_next_phase(driver)?);
        Ok(has_acted.then_some(Duration::ZERO))
    }
}

impl<'a, 'b> Run<'a, 'b> {
    pub(super) fn new(
        scenario: &'a Scenario,
        ending: &'b Ending,
        programs: &'b mut Supervisor<'a>,
        (signals, console): (&'b SignalFd, &'b dyn Console),
        driver: &Driver<'_>,
    ) -> Self {
        Self {
            scenario,
            ending,
            programs,
            properties: Properties::new(scenario, ending.node, driver),
            signals,
            console,
            purpose: Purpose::Programs,
            phase: Phase::Steps,
            command: None,
            lull: Lull::default(),
            standstill: Standstill::default(),
            misuse: None,
            deadline: scenario.timeout.map(|limit| Instant::now() + limit),
            timed_out: None,
            interrupted: None,
            debugger: None,
        }
    }

    pub(super) fn is_terminating(&self) -> bool {
        matches!(self.phase, Phase::Terminating(..))
    }

    fn is_debugged(&self) -> bool {
        self.debugger.as_ref().is_some_and(Debugger::is_running)
    }

    /// Returns when the debugger lets the run continue. No limit of real time counts until the debugger has ended.
    pub(super) fn wait_for_debugger(&mut self, driver: &mut Driver<'_>) -> Result<()> {
        let mut was_debugged = self.is_debugged();
        while let Some(debugger) = &mut self.debugger {
            if !debugger.attend(self.programs, driver)? {
                break;
            }
            std::thread::sleep(DEBUGGER_POLL);
            self.read(driver)?;
            driver.note(Influence::Held);
            was_debugged = true;
        }
        if was_debugged {
            let now = Instant::now();
            self.deadline = self.scenario.timeout.map(|limit| now + limit);
            if let Phase::Terminating(since, last) = &mut self.phase {
                (*since, *last) = (now, last.and(Some(now)));
            }
        }
        Ok(())
    }

    /// Forwards signals to the programs, and collects their output and exit statuses.
    fn read(&mut self, driver: &mut Driver<'_>) -> std::io::Result<()> {
        self.properties.collect();
        while let Some(info) = self.signals.read_signal()? {
            let signal = Signal::try_from(info.ssi_signo as i32).ok();
            let Some(signal) = signal.filter(|signal| *signal != Signal::SIGCHLD) else {
                continue;
            };
            let is_from_terminal = info.ssi_code == signals::FROM_TERMINAL;
            if signal == Signal::SIGINT && is_from_terminal && self.is_debugged() {
                continue;
            }
            self.debugger.iter_mut().for_each(Debugger::end);
            signals::set_terminating();
            self.interrupted = Some(signal);
            self.programs.begin_end(signal);
            if !is_from_terminal || self.debugger.is_some() {
                self.programs.signal(signal);
            }
            self.programs.resume();
            driver.note(Influence::Disturbed);
        }
        self.programs.collect(driver)
    }

    /// Looks at the wall clock, and returns what cuts the run short, if anything does.
    fn failure(&mut self, driver: &Driver<'_>) -> Option<Stop> {
        if self.timed_out.is_none() && self.deadline.is_some_and(|end| Instant::now() >= end) {
            self.timed_out = Some(Standstill::explain_fully(driver));
        }
        let timed_out = self.timed_out.is_some().then_some(Stop::TimedOut);
        timed_out.or(self.properties.has_failed().then_some(Stop::PropertyFailed))
    }

    /// Whether the main program has exited, or all programs have after a signal.
    fn are_done(&self) -> bool {
        match self.programs.main() {
            // After SIGTERM at the end of the scenario, the others may report results as well.
            _ if self.is_terminating() => self.programs.have_ended(),
            Some(main) if !self.may_return(main) => main.ended().is_some(),
            _ => {
                let has_none = self.programs.iter().next().is_none();
                self.programs.have_ended() && (self.interrupted.is_some() || has_none)
            }
        }
    }

    /// Whether a step has ended the main program, in a scenario that means it to come and go.
    fn may_return(&self, main: &Program) -> bool {
        let acts = |operation: &Operation| {
            operation.target().is_some() || matches!(operation, Operation::PowerOn(_))
        };
        main.was_ended_by_step()
            && (self.scenario.schedule.is_seeded()
                || self.scenario.properties.follow_repairs()
                || self.scenario.operations().any(acts))
    }

    /// Runs the remaining steps at once, until the scenario is over or the loop has something to wait for.
    fn force_steps(&mut self, driver: &mut Driver<'_>) -> Result<Option<Stop>> {
        loop {
            if self.interrupted.is_some() {
                return Ok(Some(Stop::Requested));
            } else if self.properties.has_failed() {
                return Ok(Some(Stop::PropertyFailed));
            }
            self.collect_command(driver)?;
            let is_finished = driver.player().due() == Due::Finished;
            if is_finished && (self.is_terminating() || self.scenario.properties.is_empty()) {
                return Ok(Some(Stop::Ended));
            }
            let cannot_force = is_finished || !driver.scheduler().can_skip();
            let is_awaited = self.is_action_due(driver) || self.properties.is_busy();
            if cannot_force {
                return Ok(self.failure(driver));
            } else if self.command.is_some() || (is_awaited && self.failure(driver).is_none()) {
                return Ok(None);
            } else if !self.start_command(driver)? {
                driver.force_step()?;
                self.follow_steps(driver)?;
                self.read(driver)?;
            }
        }
    }

    /// Takes the effects of the last steps on programs and properties.
    fn follow_steps(&mut self, driver: &mut Driver<'_>) -> Result<()> {
        self.programs.follow(driver)?;
        self.properties.observe(driver);
        Ok(())
    }

    fn is_action_due(&self, driver: &Driver<'_>) -> bool {
        let now = driver.now();
        self.next_action(now).is_some_and(|at| at <= now)
    }

    /// Starts or signals a program, or else attends to a property. Returns the real time for which that is left alone.
    fn run_action(&mut self, driver: &mut Driver<'_>) -> Result<Duration> {
        if self.programs.wake_next(driver)? {
            return Ok(Duration::ZERO);
        }
        self.properties.act(self.programs, driver)?;
        let is_retried = self.properties.is_unmet() && !self.properties.is_busy();
        if let (Phase::Awaiting(goal), true) = (self.phase, is_retried) {
            self.revive(driver, goal)?;
        }
        let command = self.properties.command().and_then(RunningCommand::process);
        let is_awaited = command.is_some() && driver.scheduler().pace() == Pace::Idle;
        Ok(if is_awaited {
            COMMAND_TIME
        } else {
            Duration::ZERO
        })
    }

    /// Continues after the last step, since the programs have settled. Returns false if there is nothing to do.
    fn begin_next_phase(&mut self, driver: &mut Driver<'_>) -> Result<bool> {
        driver.end_steps();
        match (self.phase, self.properties.awaited()) {
            (Phase::Steps | Phase::Awaiting(_), Some(goal)) => {
                let now = driver.now();
                self.programs.machines.begin_phase(driver, goal.key())?;
                let repairs = repairs(goal, self.scenario, driver.nodes(), self.programs);
                self.repair(driver, repairs)?;
                self.properties.begin_attempts(now);
                self.phase = Phase::Repaired(goal);
            }
            (Phase::Repaired(goal), _) => {
                self.revive(driver, goal)?;
                self.properties.attempt(driver.now());
                self.phase = Phase::Awaiting(goal);
            }
            (Phase::Steps | Phase::Awaiting(_), None)
                if !self.scenario.properties.invariants.is_empty() =>
            {
                self.properties.examine_invariants();
                self.phase = Phase::Concluding;
            }
            (Phase::Steps | Phase::Awaiting(_) | Phase::Concluding, _) => {
                self.judge_usage(driver, true);
                self.begin_termination();
                self.terminate_next();
            }
            // One process after another receives it, so that their last requests have the same order in every run.
            (Phase::Terminating(..), _) => return Ok(self.terminate_next()),
        }
        Ok(true)
    }

    /// A program that was stopped, waited for corosync or is slow may have followed a step's SIGTERM only now.
    fn revive(&mut self, driver: &mut Driver<'_>, goal: Goal) -> Result<()> {
        self.repair(driver, revivals(goal, driver.nodes(), self.programs))
    }

    fn repair(&mut self, driver: &mut Driver<'_>, repairs: Vec<Operation>) -> Result<()> {
        for repair in repairs {
            // The log says why a node does not start, and the property then what follows from that.
            drop(driver.operate(&repair)?);
        }
        self.follow_steps(driver)
    }

    /// Examines at the end of the scenario how programs have used corosync.
    pub(super) fn judge_usage(&mut self, driver: &mut Driver<'_>, have_settled: bool) {
        if self.misuse.is_some() || self.interrupted.is_some() || self.properties.has_failed() {
            return;
        }
        let failures = self.programs.misuse(driver, have_settled);
        driver.log_checks(&failures);
        self.misuse = Some(failures);
    }

    /// Starts the command that the scenario waits for, and returns whether there is one.
    fn start_command(&mut self, driver: &mut Driver<'_>) -> Result<bool> {
        if driver.player().due() == Due::Command
            && self.command.is_none()
            && self.lull.awaited(driver).is_some()
        {
            return Ok(false);
        }
        let Some(check) = driver.start_command() else {
            return Ok(false);
        };
        let (machines, node) = (
            &mut self.programs.machines,
            check.node.unwrap_or(self.ending.node),
        );
        self.command = Some(RunningCommand::start(
            machines,
            driver,
            node,
            &check.command,
        )?);
        Ok(true)
    }

    /// Takes the result of that command, or ends it if its time is over.
    fn collect_command(&mut self, driver: &mut Driver<'_>) -> Result<()> {
        if !driver.player().expects_command() {
            self.command = None;
        } else if let Some(command) = &mut self.command {
            if let Some(result) = command.result(&mut self.programs.machines, driver)? {
                self.command = None;
                driver.command_ended(result);
            }
        }
        Ok(())
    }

    /// The commands of a step and of a property.
    fn running_commands(&self) -> impl Iterator<Item = &RunningCommand> {
        self.command.iter().chain(self.properties.command())
    }

    /// Starts no more programs, and lets SIGTERM end those that run.
    pub(super) fn begin_termination(&mut self) {
        self.programs.begin_end(Signal::SIGTERM);
        if !self.is_terminating() {
            self.phase = Phase::Terminating(Instant::now(), None);
        }
    }

    fn terminate_next(&mut self) -> bool {
        if let Phase::Terminating(_, last) = &mut self.phase {
            *last = Some(Instant::now());
        }
        self.programs.terminate_next()
    }

    /// Does not wait any longer for programs that do not settle, and kills them after [`TERMINATION_TIMEOUT`].
    fn hasten_termination(&mut self) {
        let Phase::Terminating(since, last) = &mut self.phase else {
            return;
        };
        let must_repeat = self.scenario.schedule.is_seeded()
            && self.timed_out.is_none()
            && self.interrupted.is_none();
        if since.elapsed() > TERMINATION_TIMEOUT {
            // This is repeated only if they still run after the same time.
            *since = Instant::now();
            self.programs.signal(launch::KILL);
        } else if !must_repeat && last.is_none_or(|last| last.elapsed() > BUSY_TIMEOUT) {
            self.terminate_next();
        }
    }
}
