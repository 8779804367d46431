//! The main loop of `quorate run`, until the programs and the scenario have ended.

use std::os::fd::AsFd as _;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use nix::sys::signalfd::SignalFd;
use quorate_control::{ClusterServer, IDLE_POLL, Pace};
use quorate_scenario::{Check, Operation, Report};
use quorate_sim::scenario::Due;

use super::Failure;
use super::arguments::Plan;
use super::command::RunningCommand;
use super::ending::repairs;
use super::exit_status::{End, Exits};
use super::properties::Properties;
use crate::launch::{self, TERMINATION_TIMEOUT};
use crate::programs::{Program, Programs};
use crate::{output, signals};

/// How long a busy program may delay SIGTERM for the next one, unless the schedule is seeded.
const BUSY_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a property's command is left alone, unless it calls corosync, sleeps or ends. Examining it costs as much as
/// running it. The output of any command is trimmed at this interval.
const COMMAND_TIME: Duration = Duration::from_millis(20);

/// The progress of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Steps run, or programs settle after the last one.
    Steps,
    /// The cluster is whole again, and programs settle.
    Repaired,
    /// `eventually` is tried until it holds; then the run continues for as long as its main program.
    Settled,
    /// The invariants are examined for the last time.
    Concluding,
    /// The programs are sent SIGTERM.
    Stopping,
}

pub(super) struct Runner<'a> {
    plan: &'a Plan,
    /// Dropped before the server, which removes the directory that they write to.
    programs: Programs<'a>,
    pub(super) server: ClusterServer<'a>,
    properties: Properties<'a>,
    signals: &'a SignalFd,
    /// Whether a signal or output may be waiting.
    is_readable: bool,
    /// The command that the scenario waits for.
    command: Option<RunningCommand>,
    /// The programs that misused corosync until the scenario ended.
    misuse: Option<Vec<Check>>,
    phase: Phase,
    /// The time limit of the programs, and when it expires.
    timeout: Option<(Duration, Instant)>,
    /// What the run waited for when it expired.
    timed_out: Option<String>,
    interrupted: Option<Signal>,
    /// When the first program received SIGTERM at the end, and when the last one did.
    terminating: Option<(Instant, Option<Instant>)>,
}

impl<'a> Runner<'a> {
    pub(super) fn new(
        server: ClusterServer<'a>,
        programs: Programs<'a>,
        signals: &'a SignalFd,
        plan: &'a Plan,
    ) -> Self {
        Self {
            properties: Properties::new(&plan.scenario, plan.node, &server.driver),
            server,
            plan,
            programs,
            signals,
            is_readable: true,
            command: None,
            misuse: None,
            phase: Phase::Steps,
            timeout: plan
                .scenario
                .timeout
                .map(|limit| (limit, Instant::now() + limit)),
            timed_out: None,
            interrupted: None,
            terminating: None,
        }
    }

    /// Runs everything.
    pub(super) fn run(&mut self) -> Result<(Report, Exits), Failure> {
        self.server.driver.watch_fd(self.signals.as_fd())?;
        while !self.is_cut_short() && !self.programs_are_done()? {
            self.turn()?;
        }
        let has_exited = !self.is_cut_short();
        // The last requests of a program, and its disconnection.
        while has_exited && self.server.driver.serve()? {}
        let stopped = self.phase == Phase::Stopping;
        self.judge_usage(stopped);
        let is_early = self.plan.stop_at_end && has_exited && self.interrupted.is_none();
        let steps_missed = if is_early {
            self.server.driver.player().steps_left()
        } else {
            0
        };
        self.finish_scenario()?;
        let unexamined = self.unexamined();
        if self.properties.has_failed() {
            // Their files stay as the property saw them.
            self.programs.abort(&mut self.server.driver)?;
        }
        self.programs.wait_launched(&mut self.server.driver)?;
        let at = self.server.driver.cluster().now();
        let end = End {
            at,
            stopped,
            cut_short: !has_exited,
            interrupted: self.interrupted,
            unexamined,
            steps_missed,
        };
        let mut exits = Exits::of(&self.programs, &self.plan.scenario, &end);
        exits.has_timed_out = self.timed_out.is_some();
        exits.steps_seen = self.programs.steps_seen();
        // Before the programs end, and free their files.
        let full = self.programs.machines.shortage();
        self.end_programs()?;
        let mut report = self.server.driver.report(exits.code);
        report.checks.extend(self.properties.checks(at));
        if let Some((limit, _)) = self.timeout {
            let name = format!("the program ends within {limit:?} of real time");
            report.checks.push(Check {
                summary: Some(format!("{name}: it was still running")),
                ..Check::new(name, at, self.timed_out.take())
            });
        }
        report.checks.extend(self.misuse.take().unwrap_or_default());
        report.checks.extend(exits.early_exit.take());
        report.checks.extend(self.programs.untested(at));
        // Connections to real daemons are not seen.
        let is_excused = self.plan.allows_no_connection || self.server.driver.is_real();
        if !is_excused && self.programs.have_ignored_corosync() {
            let check = Check::skipped(
                "the programs use corosync",
                at,
                "none of them has connected",
            );
            report.checks.push(check);
        }
        let failed = report
            .failures()
            .chain(&exits.checks)
            .find(|check| check.failure.is_some());
        match (self.server.driver.shortage(), full, failed) {
            (Some(shortage), ..) => Err(shortage.into()),
            (None, Some(full), Some(failed)) => {
                Err(format!("{full}, so this may be no fault of the program: {failed}").into())
            }
            _ => Ok((report, exits)),
        }
    }

    /// What the run has not examined if it ends now.
    fn unexamined(&self) -> Option<String> {
        let steps = self.server.driver.player().unfinished();
        let ends_by_itself = self.plan.stop_at_end || self.programs.main().is_none();
        let rest = if self.properties.is_unmet() {
            "eventually had not held"
        } else if self.plan.checks_determinism {
            "the second run had not ended"
        } else if self.properties.is_busy() || (ends_by_itself && self.phase != Phase::Stopping) {
            "the end of the scenario was not examined"
        } else {
            return steps;
        };
        steps.or(Some(rest.to_owned()))
    }

    fn is_cut_short(&mut self) -> bool {
        if self.timed_out.is_none() && self.timeout.is_some_and(|(_, end)| Instant::now() >= end) {
            self.timed_out = Some(self.server.driver.waits_for());
        }
        self.timed_out.is_some() || self.properties.has_failed()
    }

    /// Whether the main program has exited, or all programs have after a signal.
    fn programs_are_done(&mut self) -> Result<bool, Failure> {
        self.collect()?;
        let main = self.programs.main().filter(|_| !self.main_may_return());
        Ok(match main {
            // After SIGTERM at the end of the scenario, the others may report results as well.
            _ if self.phase == Phase::Stopping => self.programs.have_ended(),
            Some(main) => main.ended().is_some(),
            None => {
                self.programs.have_ended()
                    && (self.interrupted.is_some() || self.plan.programs.is_empty())
            }
        })
    }

    /// Whether a step has ended the main program, in a scenario that means it to come and go.
    fn main_may_return(&self) -> bool {
        let scenario = &self.plan.scenario;
        let acts = |operation: &Operation| {
            operation.target().is_some() || matches!(operation, Operation::PowerOn(_))
        };
        self.programs.main().is_some_and(Program::was_ended_by_step)
            && (scenario.seeded
                || !scenario.properties.eventually.is_empty()
                || scenario.operations().any(acts))
    }

    /// Runs the steps and properties that are left when the main program has exited. Steps do not wait for programs.
    fn finish_scenario(&mut self) -> Result<(), Failure> {
        while self.interrupted.is_none() && !self.properties.has_failed() {
            let is_finished = self.server.driver.player().due() == Due::Finished;
            let is_concluded =
                self.phase == Phase::Stopping || self.plan.scenario.properties.is_empty();
            self.run_command()?;
            let is_awaited = self.is_due() || self.properties.is_busy() || is_finished;
            // Real time cannot be skipped.
            let is_real = self.server.driver.is_real();
            if (is_finished && is_concluded) || ((is_finished || is_real) && self.is_cut_short()) {
                break;
            } else if self.command.is_some() || ((is_awaited || is_real) && !self.is_cut_short()) {
                self.turn()?;
            } else {
                self.server.driver.force_step()?;
                self.follow()?;
                self.is_readable = true;
            }
            self.collect()?;
        }
        Ok(())
    }

    /// Lets the cluster and the programs make progress, and waits until they may make more.
    fn turn(&mut self) -> Result<(), Failure> {
        if let Some(shortage) = self.server.driver.shortage() {
            return Err(shortage.into());
        }
        self.run_command()?;
        self.set_pause();
        let is_bounded = match self.phase {
            Phase::Steps => false,
            Phase::Settled => self.properties.is_unmet(),
            Phase::Repaired | Phase::Concluding | Phase::Stopping => true,
        };
        self.server.driver.expect_end(is_bounded);
        let running = self.running();
        let mut timeout = self.server.turn(&running)?;
        self.follow()?;
        let driver = &mut self.server.driver;
        driver.take_notices().iter().for_each(output::report);
        if self.is_due() {
            let running = self.running();
            let driver = &mut self.server.driver;
            timeout = soon(timeout);
            if driver.is_paused(&running) && !self.programs.wake_next(driver)? {
                self.properties.act(&mut self.programs.machines, driver)?;
                driver.stop_when_settled();
                let command = self.properties.command().and_then(RunningCommand::process);
                let is_awaited = command.is_some() && driver.pace() == Pace::Idle;
                let is_retried = self.properties.is_unmet() && !self.properties.is_busy();
                if self.phase == Phase::Settled && is_retried {
                    self.revive()?;
                }
                timeout = Some(if is_awaited {
                    COMMAND_TIME
                } else {
                    Duration::ZERO
                });
            }
        } else if self.server.driver.player().due() == Due::Finished && !self.properties.is_busy() {
            timeout = self.conclude(timeout)?;
        } else if self.programs.have_ended()
            && self.server.driver.player().due() == Due::Call
            && self.programs.main().is_none()
        {
            // The call will not come.
            self.server.driver.force_step()?;
            timeout = Some(Duration::ZERO);
        }
        for command in self.commands() {
            command.trim_output()?;
            timeout = timeout.into_iter().chain([COMMAND_TIME]).min();
        }
        let rest = |(_, end): (_, Instant)| end.saturating_duration_since(Instant::now());
        let rest = self.timeout.map(rest).filter(|_| self.timed_out.is_none());
        self.is_readable = self
            .server
            .driver
            .wait(timeout.into_iter().chain(rest).min())?;
        Ok(())
    }

    /// Takes the effects of the last steps on programs and properties.
    fn follow(&mut self) -> Result<(), Failure> {
        self.programs.follow(&mut self.server.driver)?;
        self.properties.observe(&self.server.driver);
        self.set_pause();
        Ok(())
    }

    /// When a program or a property's command has to be started.
    fn due(&self) -> Option<Duration> {
        let now = self.server.driver.cluster().now();
        let is_over =
            self.phase == Phase::Stopping || self.interrupted.is_some() || self.timed_out.is_some();
        let properties = self.properties.due(now).filter(|_| !is_over);
        self.programs.due(now).into_iter().chain(properties).min()
    }

    fn is_due(&self) -> bool {
        self.due()
            .is_some_and(|at| at <= self.server.driver.cluster().now())
    }

    fn set_pause(&mut self) {
        let due = self.due();
        self.server.driver.pause_at(due);
    }

    /// Leads from the last step to the end of the programs. Returns the timeout until the next call.
    fn conclude(&mut self, timeout: Option<Duration>) -> Result<Option<Duration>, Failure> {
        let is_main_running = self
            .programs
            .main()
            .is_some_and(|main| main.ended().is_none());
        let stops = self.plan.stop_at_end || !is_main_running;
        let now = self.server.driver.cluster().now();
        let phase = self.phase;
        match phase {
            Phase::Stopping if self.programs.have_ended() => return Ok(Some(Duration::ZERO)),
            Phase::Stopping => return Ok(self.terminate(timeout)),
            Phase::Steps | Phase::Settled if !stops && !self.properties.is_unmet() => {
                return Ok(timeout);
            }
            Phase::Settled if self.properties.is_unmet() => return Ok(timeout),
            Phase::Steps if self.programs.iter().any(Program::awaits_restart_after_step) => {
                return Ok(timeout);
            }
            _ if !self.is_idle() => return Ok(soon(timeout)),
            Phase::Steps if self.properties.is_unmet() => {
                let cluster = self.server.driver.nodes();
                self.repair(repairs(&self.plan.scenario, cluster, &self.programs))?;
                self.properties.begin_attempts(now);
                self.phase = Phase::Repaired;
            }
            Phase::Repaired => {
                self.revive()?;
                self.properties.attempt(now);
                self.phase = Phase::Settled;
            }
            Phase::Steps | Phase::Settled if self.properties.examine_invariants() => {
                self.phase = Phase::Concluding
            }
            Phase::Steps | Phase::Settled | Phase::Concluding => {
                self.judge_usage(true);
                self.phase = Phase::Stopping;
                self.programs.begin_end(Signal::SIGTERM);
                self.terminate_next();
            }
        }
        self.server.driver.stop_when_settled();
        Ok(Some(Duration::ZERO))
    }

    /// A program that was stopped, waited for corosync or is slow may have followed a step's SIGTERM only now.
    fn revive(&mut self) -> Result<(), Failure> {
        self.repair(self.programs.revivals().collect())
    }

    fn repair(&mut self, repairs: Vec<Operation>) -> Result<(), Failure> {
        for repair in repairs {
            // The log says why a node does not start, and the property then what follows from that.
            drop(self.server.driver.operate(&repair)?);
        }
        self.follow()
    }

    fn is_idle(&mut self) -> bool {
        let running = self.running();
        self.server.driver.is_idle(&running, &[])
    }

    /// Examines at the end of the scenario how programs have used corosync.
    fn judge_usage(&mut self, have_settled: bool) {
        if self.misuse.is_some() || self.interrupted.is_some() || self.properties.has_failed() {
            return;
        }
        let driver = &mut self.server.driver;
        let failures = self.programs.misuse(driver, have_settled);
        driver.log_checks(&failures);
        self.misuse = Some(failures);
    }

    /// Starts the command that the scenario waits for, or collects its result.
    fn run_command(&mut self) -> Result<(), Failure> {
        let has_turn = !self.is_due() || self.timed_out.is_some();
        let driver = &mut self.server.driver;
        match &mut self.command {
            Some(_) if !driver.player().expects_command() => self.command = None,
            Some(command) => {
                if let Some(result) = command.result(&mut self.programs.machines, driver)? {
                    self.command = None;
                    driver.command_ended(result);
                }
            }
            None => {}
        }
        if let Some(command) = has_turn.then(|| driver.start_command()).flatten() {
            let node = command.node.unwrap_or(self.plan.node);
            let machines = &mut self.programs.machines;
            self.command = Some(RunningCommand::start(
                machines,
                driver,
                node,
                &command.command,
            )?);
        }
        Ok(())
    }

    /// The processes that must be idle before virtual time advances.
    fn running(&self) -> Vec<u32> {
        let commands = self.commands().filter_map(RunningCommand::process);
        self.programs.running().chain(commands).collect()
    }

    /// The running commands of a step and of a property.
    fn commands(&self) -> impl Iterator<Item = &RunningCommand> {
        self.command.iter().chain(self.properties.command())
    }

    /// Ends the programs that outlived the main one.
    fn end_programs(&mut self) -> Result<(), Failure> {
        self.phase = Phase::Stopping;
        self.programs.begin_end(Signal::SIGTERM);
        self.server.driver.pause_at(None);
        while !self.programs.have_ended() {
            let timeout = self.server.turn(&self.running())?;
            let timeout = self.terminate(timeout);
            self.is_readable = self.server.driver.wait(timeout)?;
            self.collect()?;
        }
        Ok(())
    }

    /// Sends SIGTERM to one process after another, whenever all programs are idle, so that their last requests
    /// have the same order in every run. Kills them when [`TERMINATION_TIMEOUT`] has passed. Returns the
    /// timeout until the next call.
    fn terminate(&mut self, timeout: Option<Duration>) -> Option<Duration> {
        let is_repeatable =
            self.plan.scenario.seeded && self.timed_out.is_none() && self.interrupted.is_none();
        let (since, last) = self
            .terminating
            .get_or_insert_with(|| (Instant::now(), None));
        let is_late =
            !is_repeatable && last.is_none_or(|last: Instant| last.elapsed() > BUSY_TIMEOUT);
        if since.elapsed() > TERMINATION_TIMEOUT {
            // Again only if they still run after the same time.
            *since = Instant::now();
            self.programs.signal(launch::KILL);
        } else if is_late || self.is_idle() {
            self.terminate_next();
        }
        soon(timeout)
    }

    fn terminate_next(&mut self) {
        let now = Instant::now();
        self.terminating.get_or_insert((now, None)).1 = Some(now);
        self.programs.terminate_next();
    }

    /// Forwards signals to the programs, and collects their output and exit statuses.
    fn collect(&mut self) -> Result<(), Failure> {
        if !std::mem::take(&mut self.is_readable) {
            return Ok(());
        }
        self.properties.collect();
        while let Some(info) = self.signals.read_signal()? {
            let signal = Signal::try_from(info.ssi_signo as i32).ok();
            let Some(signal) = signal.filter(|signal| *signal != Signal::SIGCHLD) else {
                continue;
            };
            signals::set_terminating();
            self.interrupted = Some(signal);
            self.programs.begin_end(signal);
            if info.ssi_code != signals::FROM_TERMINAL {
                self.programs.signal(signal);
            }
            self.programs.resume();
        }
        Ok(self.programs.collect(&mut self.server.driver)?)
    }
}

/// The timeout of a turn after which programs have to be examined again.
fn soon(timeout: Option<Duration>) -> Option<Duration> {
    Some(timeout.map_or(IDLE_POLL, |timeout| timeout.min(IDLE_POLL)))
}
