//! The main loop of `quorate run`, until the programs and the scenario have ended.

use std::cell::RefCell;
use std::os::fd::AsFd as _;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use nix::sys::signalfd::SignalFd;
use quorate_control::{ClusterServer, IDLE_POLL};
use quorate_engine::NodeId;
use quorate_sim::scenario::{Check, Due, Scenario};

use crate::launch::TERMINATION_TIMEOUT;
use crate::signals;

use super::arguments::{Arguments, Plan};
use super::command::RunningCommand;
use super::determinism::Trace;
use super::exit_status::{ExitContext, code, early_exit};
use super::program_output::ProgramOutput;
use super::programs::Programs;
use super::usage::Usage;
use super::{Failure, Outcome};
use crate::output;

/// How long a busy program may delay SIGTERM for the next one.
const BUSY_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct Runner<'a> {
    server: ClusterServer<'a>,
    scenario: &'a Scenario,
    programs: Programs,
    output: Option<&'a RefCell<ProgramOutput>>,
    signals: &'a SignalFd,
    /// The node of the main program.
    node: NodeId,
    /// The command that the scenario waits for.
    command: Option<RunningCommand>,
    usage: Usage,
    /// The programs that misused corosync until the scenario ended.
    misuse: Option<Vec<Check>>,
    stop_at_end: bool,
    /// The time limit of the programs, and when it expires.
    timeout: Option<(Duration, Instant)>,
    /// What the run waited for when it expired.
    timed_out: Option<String>,
    /// The scenario is over, and the programs were sent SIGTERM.
    stopping: bool,
    interrupted: Option<Signal>,
    /// When the first program received SIGTERM at the end, and when the last one did.
    terminating: Option<(Instant, Option<Instant>)>,
}

impl<'a> Runner<'a> {
    pub(super) fn new(
        server: ClusterServer<'a>,
        programs: Programs,
        output: Option<&'a RefCell<ProgramOutput>>,
        signals: &'a SignalFd,
        arguments: &Arguments,
        plan: &'a Plan,
    ) -> Self {
        let timeout = arguments.timeout;
        Self {
            server,
            scenario: &plan.scenario,
            programs,
            output,
            signals,
            node: plan.node,
            command: None,
            usage: Usage::default(),
            misuse: None,
            stop_at_end: arguments.stop_at_end,
            timeout: timeout.map(|limit| (limit, Instant::now() + limit)),
            timed_out: None,
            stopping: false,
            interrupted: None,
            terminating: None,
        }
    }

    /// Runs everything. `expected`: the scenario expects an exit status of the main program.
    pub(super) fn run(&mut self, expected: bool) -> Result<Outcome, Failure> {
        let mut exit_status = None;
        if self.programs.any() {
            exit_status = self.run_until_main_exits()?;
        }
        self.judge_usage();
        let early = self.stop_at_end && exit_status.is_some() && self.interrupted.is_none();
        let steps_missed = if early {
            self.server.driver.player().steps_left()
        } else {
            0
        };
        while self.interrupted.is_none() && self.server.driver.player().due() != Due::Finished {
            self.run_command()?;
            if self.command.is_some() {
                let timeout = self.server.turn(&self.running())?;
                self.server
                    .driver
                    .wait(Some(timeout.map_or(IDLE_POLL, |time| time.min(IDLE_POLL))))?;
            } else {
                self.server.driver.force_step()?;
            }
            self.read_signals()?;
        }
        let interrupted = self.interrupted.map(|signal| 128 + signal as i32);
        let mut code = exit_status.map(code).or(interrupted);
        if self.stopping && code == Some(128 + Signal::SIGTERM as i32) {
            code = Some(0);
        }
        let at = self.server.driver.cluster().now();
        self.programs.wait_launched(at)?;
        let sent = self.stopping.then_some(Signal::SIGTERM);
        let context = ExitContext {
            signals: sent.into_iter().chain(self.interrupted).collect(),
            main: code.filter(|_| !expected),
            steps_missed,
            at,
        };
        let exits = self.programs.exits();
        self.end_programs()?;
        let mut report = self.server.driver.report(code);
        if let Some((limit, _)) = self.timeout {
            report.checks.push(Check::new(
                format!("the program ends within {limit:?} of real time"),
                at,
                self.timed_out.take(),
            ));
        }
        report.checks.extend(self.misuse.take().unwrap_or_default());
        report.checks.extend(early_exit(&exits, &context));
        if let Some(output) = self.output {
            report.output = output.borrow().last();
        }
        Ok(Outcome {
            report,
            code,
            exits,
            context,
            log_failed: self.server.driver.log_error().is_some(),
            trace: Trace {
                events: Vec::new(),
                activities: self.server.driver.take_activities(),
                real_time_programs: self.server.driver.real_time_programs(),
            },
        })
    }

    /// Returns `None` if the time limit expires first.
    fn run_until_main_exits(&mut self) -> Result<Option<ExitStatus>, Failure> {
        self.server.driver.watch_fd(self.signals.as_fd())?;
        if let Some(output) = self.output {
            output.borrow().watch(&self.server.driver)?;
        }
        let mut signalled = true;
        loop {
            if self.timeout.is_some_and(|(_, end)| Instant::now() >= end) {
                self.timed_out = Some(self.server.driver.waits_for());
                return Ok(None);
            }
            if signalled {
                self.read_signals()?;
                let exit_status = self.programs.reap(self.server.driver.cluster().now())?;
                // After SIGTERM at the end of the scenario, the others may report results as well.
                let others = self.stopping && self.programs.running().next().is_some();
                if let Some(status) = exit_status.filter(|_| !others) {
                    // Its last requests, and its disconnection.
                    while self.server.driver.serve()? {}
                    return Ok(Some(status));
                }
            }
            self.forward_output();
            self.run_command()?;
            let running = self.running();
            let mut timeout = self.server.turn(&running)?;
            self.usage.update(&mut self.server.driver, &self.programs);
            self.server
                .driver
                .take_notices()
                .iter()
                .for_each(output::report);
            for (target, action) in self.server.driver.take_program_actions() {
                if action == quorate_scenario::ProgramAction::PowerOff {
                    self.programs.kill_on(target.node);
                }
            }
            if self.stop_at_end
                && !self.stopping
                && self.server.driver.player().due() == Due::Finished
            {
                timeout = Some(timeout.map_or(IDLE_POLL, |timeout| timeout.min(IDLE_POLL)));
                self.stopping = self.server.driver.is_idle(&running, &[]);
                if self.stopping {
                    self.judge_usage();
                }
            }
            if self.stopping {
                timeout = Some(self.terminate(timeout));
            }
            let rest = |(_, end): (_, Instant)| end.saturating_duration_since(Instant::now());
            let timeout = timeout.into_iter().chain(self.timeout.map(rest)).min();
            signalled = self.server.driver.wait(timeout)?;
        }
    }

    /// Examines at the end of the scenario how programs have used corosync.
    fn judge_usage(&mut self) {
        if self.misuse.is_some() || self.interrupted.is_some() {
            return;
        }
        self.usage.update(&mut self.server.driver, &self.programs);
        let failures = self.usage.failures(
            &mut self.server.driver,
            &self.programs,
            self.scenario,
            self.stopping,
        );
        self.server.driver.log_checks(&failures);
        self.misuse = Some(failures);
    }

    /// Starts the command that the scenario waits for, or collects its result.
    fn run_command(&mut self) -> Result<(), Failure> {
        match &mut self.command {
            Some(_) if !self.server.driver.player().expects_command() => self.command = None,
            Some(command) => {
                if let Some(result) = command.result()? {
                    self.command = None;
                    self.server.driver.command_ended(result);
                }
            }
            None => {}
        }
        if let Some(command) = self.server.driver.start_command() {
            let node = command.node.unwrap_or(self.node);
            let run_dir = self.server.driver.daemons().run_dir(node);
            self.command = Some(RunningCommand::start(&run_dir, &command.command)?);
        }
        Ok(())
    }

    /// The processes that must be idle before virtual time advances.
    fn running(&self) -> Vec<u32> {
        let command = self.command.iter().map(RunningCommand::process);
        self.programs.running().chain(command).collect()
    }

    /// Ends the programs that outlived the main one.
    fn end_programs(&mut self) -> Result<(), Failure> {
        while self.programs.running().next().is_some() {
            let timeout = self.server.turn(&self.running())?;
            let timeout = self.terminate(timeout);
            self.server.driver.wait(Some(timeout))?;
            self.forward_output();
            self.programs.reap(self.server.driver.cluster().now())?;
        }
        self.forward_output();
        Ok(())
    }

    fn forward_output(&self) {
        if let Some(output) = self.output {
            output.borrow_mut().forward();
        }
    }

    /// Sends SIGTERM to one process after another, whenever all programs are idle, so that their last requests
    /// have the same order in every run. Kills them when [`TERMINATION_TIMEOUT`] has passed. Returns the
    /// timeout until the next call.
    fn terminate(&mut self, timeout: Option<Duration>) -> Duration {
        let running = self.running();
        let (since, last) = self
            .terminating
            .get_or_insert_with(|| (Instant::now(), None));
        let is_late = last.is_none_or(|last: Instant| last.elapsed() > BUSY_TIMEOUT);
        if since.elapsed() > TERMINATION_TIMEOUT {
            // Again only if they still run after the same time.
            *since = Instant::now();
            self.programs.kill();
        } else if is_late || self.server.driver.is_idle(&running, &[]) {
            *last = Some(Instant::now());
            let connected = self.usage.processes().collect();
            self.programs.terminate_next(&connected);
        }
        timeout.map_or(IDLE_POLL, |timeout| timeout.min(IDLE_POLL))
    }

    /// Forwards signals to the programs.
    fn read_signals(&mut self) -> Result<(), Failure> {
        while let Some(info) = self.signals.read_signal()? {
            let Ok(signal) = Signal::try_from(info.ssi_signo as i32) else {
                continue;
            };
            if signal == Signal::SIGCHLD {
                continue;
            }
            signals::set_terminating();
            self.interrupted = Some(signal);
            if info.ssi_code != signals::FROM_TERMINAL {
                self.programs.signal(signal);
            }
        }
        Ok(())
    }
}
