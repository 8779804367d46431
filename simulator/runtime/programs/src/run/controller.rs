//! Controls a run from within the event loop: starts programs and commands when they are due, and
//! enters the phases that [`Phase::next`] decides on.
//!
//! `Run` implements the loop's hooks. In each iteration (a *pass*), `collect` reads signals and
//! exit statuses, and stops the loop at the end of a phase. `act` starts or signals one program, or
//! starts one command. `follow` carries out what the scenario's steps have requested, and says how
//! soon the next pass is needed. `lifecycle.rs` has a drawing of the phases.

use std::time::Duration;

use nix::sys::signal::Signal;
use nix::sys::signalfd::SignalFd;
use quorate_cluster::player::{Due, Reaction};
use quorate_daemon::Caller;
use quorate_event_loop::{DriverError, EventLoop, HangDetector, Programs, Stop, Testbed, findings};
use quorate_scenario::{Check, Operation, Scenario, Timeliness};
use quorate_schedule::{Influence, POLL, Pace};

use super::check_delay::CheckDelay;
use super::command::RunningCommand;
use super::interrupt::Interrupt;
use super::lifecycle::{AllPrograms, Facts, Goals, MainProgram, Moment, Part, Phase, Steps};
use super::options::RunOptions;
use super::properties::{Goal, Properties};
use super::repairs::{program_repairs, repairs};
use super::termination::Termination;
use super::timeout::{Deadline, Position};
use crate::debugger::Debugger;
use crate::output::Console;
use crate::signals;
use crate::supervisor::{Program, Supervisor, usage};

type Result<T> = std::result::Result<T, DriverError>;

/// The real time for which the event loop lets a property's command run before it checks in `/proc`
/// whether the command's threads are asleep, because that check costs as much as running the
/// command. The wait ends early if the command calls corosync, sleeps or exits. The stored output
/// of commands is trimmed at the same interval.
const COMMAND_TIME: Duration = Duration::from_millis(20);

/// The interval at which the run checks whether the debugger still holds the program.
const DEBUGGER_POLL: Duration = Duration::from_millis(3);

/// The state of one `quorate run`: its phase, its programs, the commands that test them, and its
/// timeout.
pub(super) struct Run<'a, 'b> {
    scenario: &'a Scenario,
    pub(super) options: &'b RunOptions,
    pub(super) programs: &'b mut Supervisor<'a>,
    pub(super) properties: Properties<'a>,
    signals: &'b SignalFd,
    console: &'b dyn Console,
    phase: Phase,
    /// Decides when each program gets SIGTERM and SIGKILL at the end of the run. It is `None` until
    /// the run begins to end its programs.
    termination: Option<Termination>,
    /// The running command of a step's `check`.
    command: Option<RunningCommand>,
    check_delay: CheckDelay,
    hang_detector: HangDetector,
    /// A failed check for each program that has not connected to corosync, has not reconnected, or
    /// does not read its events. It is `None` until the end of the scenario.
    pub(super) misuse: Option<Vec<Check>>,
    pub(super) has_loaded_corosync: bool,
    /// The messages that the run has printed for the user, such as that a program waits in real
    /// time.
    pub(super) notices: Vec<String>,
    /// The operations by which the run has undone the scenario's faults after the last step, such
    /// as healing a partition, with their virtual times.
    pub(super) repairs: Vec<(Duration, Operation)>,
    deadline: Option<Deadline>,
    /// If `--timeout` has expired, the explanation of what the run was waiting for.
    pub(super) timed_out: Option<String>,
    pub(super) timeliness: Timeliness,
    pub(super) interrupt: Option<Interrupt>,
    pub(super) debugger: Option<Debugger<'b>>,
}

impl Programs for Run<'_, '_> {
    fn collect(&mut self, testbed: &mut Testbed<'_>, is_readable: bool) -> Result<Option<Stop>> {
        if is_readable {
            self.read(testbed)?;
        }
        self.wait_for_debugger(testbed)?;
        match self.phase {
            Phase::Running(_) => self.note_timeout(testbed),
            Phase::Remainder(_) => self.force_steps(testbed)?,
            Phase::Cleanup | Phase::Over => {}
        }
        if self.next_phase(Moment::Pass, testbed).is_some() {
            return Ok(Some(Stop::Ended));
        }
        if self.phase == Phase::Cleanup {
            return Ok(None);
        }
        if let Some(shortage) = findings::shortage(testbed) {
            return Err(std::io::Error::other(shortage.to_string()).into());
        }
        self.collect_command(testbed)?;
        if !testbed.scheduler().is_in_lockstep() && !self.is_action_due(testbed) {
            // A run without a seeded schedule does not repeat anyway, so a check need not wait for
            // the programs to block.
            self.start_command(testbed)?;
        }
        Ok(None)
    }

    fn follow(&mut self, testbed: &mut Testbed<'_>) -> Result<Option<Duration>> {
        self.follow_steps(testbed)?;
        self.programs.environments.phases.update(testbed)?;
        let report = |message: &str| self.console.report(message);
        for notice in findings::take_notices(testbed) {
            report(&notice);
            self.notices.push(notice);
        }
        let mut timeouts = Vec::new();
        // Warn if the run seems to wait for ever. `is_bounded` says that the present wait needs no
        // warning, because the run or the user will end it.
        if self.programs.has_running() || !self.commands().is_empty() {
            let is_bounded = match self.phase.part() {
                _ if self.is_debugged() => true,
                Part::Steps => self.awaits_settling(testbed),
                Part::Awaiting(_) => self.properties.awaited().is_some(),
                Part::Repaired(_) | Part::Concluding | Part::Terminating => true,
            };
            timeouts.extend(self.hang_detector.observe(testbed, is_bounded, report));
        }
        // A step that waits for a call would wait for ever if no program is left, so fail the step.
        let has_no_caller = self.programs.have_ended() && self.programs.main().is_none();
        if has_no_caller
            && testbed.player().due() == Due::Call
            && self.phase != Phase::Cleanup
            && !self.is_action_due(testbed)
        {
            testbed.force_step()?;
            timeouts.push(Duration::ZERO);
        }
        // Keep the output of the running commands from filling the memory.
        for command in self.running_commands() {
            command.trim_output()?;
            timeouts.push(COMMAND_TIME);
        }
        if let Some(termination) = &mut self.termination {
            // While the programs are being ended, send the next SIGTERM early unless the run has to
            // be deterministic, and kill the programs whose time to stop is over.
            let is_cut_short = self.timed_out.is_some() || self.interrupt.is_some();
            let is_overdue = self.deadline.as_ref().is_some_and(Deadline::has_passed);
            if is_cut_short || !self.scenario.schedule.is_seeded() {
                termination.hasten(self.programs, testbed);
            }
            // During the cleanup, only a client of corosync can fail by stopping late.
            let has_no_stake = self.phase == Phase::Cleanup && !self.programs.awaits_orderly_stop();
            if is_cut_short || is_overdue || has_no_stake {
                termination.kill_all_if_late(self.programs);
            } else {
                termination.kill_late_programs(self.programs, testbed.now());
            }
            timeouts.push(POLL);
        }
        if self.interrupt.as_ref().is_some_and(Interrupt::has_deadline) {
            timeouts.push(POLL);
        }
        if let (Some(deadline), None) = (&self.deadline, &self.timed_out) {
            timeouts.push(deadline.time_left());
        }
        Ok(timeouts.into_iter().min())
    }

    fn commands(&self) -> Vec<u32> {
        self.running_commands()
            .filter_map(RunningCommand::process)
            .collect()
    }

    fn next_action(&self, testbed: &Testbed<'_>) -> Option<Duration> {
        let is_over = self.is_terminating() || self.interrupt.is_some() || self.timed_out.is_some();
        let properties = if is_over {
            None
        } else {
            self.properties.due(testbed.now())
        };
        self.programs
            .due(testbed)
            .into_iter()
            .chain(properties)
            .min()
    }

    fn awaits_settling(&self, testbed: &Testbed<'_>) -> bool {
        self.next_phase(Moment::Settled, testbed).is_some()
    }

    fn intervenes(&mut self, at: Duration) -> bool {
        self.debugger.as_mut().is_some_and(|it| it.approach(at))
    }

    fn act(&mut self, testbed: &mut Testbed<'_>, is_settled: bool) -> Result<Option<Duration>> {
        self.programs.show_syslog(testbed);
        self.programs.follow_background(testbed);
        if self.is_action_due(testbed) {
            return self.run_action(testbed).map(Some);
        }
        // The programs have settled in a split cluster without fencing, and nothing has kept them
        // from it.
        if is_settled && testbed.player().splits.is_pending() && !self.is_hindered(testbed) {
            testbed.state.player.splits.note(Reaction::Ignored);
        }
        let mut has_acted = false;
        if self.phase != Phase::Cleanup {
            has_acted = self.start_command(testbed)?;
        }
        if is_settled
            && !has_acted
            && let Some(phase) = self.next_phase(Moment::Settled, testbed)
        {
            has_acted = self.proceed(phase, testbed)?;
        }
        Ok(has_acted.then_some(Duration::ZERO))
    }
}

impl<'a, 'b> Run<'a, 'b> {
    pub(super) fn new(
        options: &'b RunOptions,
        programs: &'b mut Supervisor<'a>,
        signals: &'b SignalFd,
        debugger: Option<Debugger<'b>>,
        testbed: &Testbed<'a>,
    ) -> Self {
        let scenario = testbed.state.scenario;
        let console = programs.output.borrow().console;
        programs.environments.invariants_share_turn = options.invariants_in_turn;
        Self {
            scenario,
            options,
            properties: Properties::new(scenario, options, programs, testbed),
            programs,
            signals,
            console,
            phase: Phase::Running(Part::Steps),
            termination: None,
            command: None,
            check_delay: CheckDelay::default(),
            hang_detector: HangDetector::default(),
            misuse: None,
            has_loaded_corosync: false,
            notices: Vec::new(),
            repairs: Vec::new(),
            // The real time of `--timeout` counts from here.
            deadline: scenario
                .timeout
                .map(|limit| Deadline::new(limit, scenario.settle)),
            timed_out: None,
            timeliness: Timeliness::InTime,
            interrupt: None,
            debugger,
        }
    }

    /// Runs the event loop to the end of the current phase. Returns the next phase, which the
    /// caller passes to `enter`.
    pub(super) fn finish_phase(&mut self, event_loop: &mut EventLoop<'_>) -> Result<Phase> {
        event_loop.run(self)?;
        let next = self.next_phase(Moment::Pass, &event_loop.testbed);
        Ok(next.expect("only the end of a phase stops the loop of a run"))
    }

    fn next_phase(&self, moment: Moment, testbed: &Testbed<'_>) -> Option<Phase> {
        self.phase.next(moment, &self.facts(testbed))
    }

    /// Collects what [`Phase::next`] needs to know about the state of the run.
    fn facts(&self, testbed: &Testbed<'_>) -> Facts {
        Facts {
            // The exit of the main program ends the run, unless a step has caused it and the run
            // goes on. The program then counts as absent.
            main: match self.programs.main() {
                Some(main) if main.ended().is_none() => MainProgram::Running,
                Some(main) if !self.may_return(main) => MainProgram::Ended,
                _ => MainProgram::Absent,
            },
            programs: match self.programs.iter().next() {
                None => AllPrograms::None,
                Some(_) if self.programs.have_ended() => AllPrograms::Ended,
                Some(_) => AllPrograms::Active,
            },
            // The remaining steps take no real time if virtual time can skip ahead to them.
            steps: match testbed.player().due() {
                Due::Finished => Steps::Finished,
                _ if testbed.scheduler().can_skip() => Steps::InVirtualTime,
                _ => Steps::InRealTime,
            },
            goals: match self.properties.awaited() {
                None => Goals::Met,
                Some(_) if self.properties.is_unmet() => Goals::Unmet,
                Some(goal) => Goals::Next(goal),
            },
            has_properties: !self.scenario.properties.is_empty(),
            has_invariants: !self.scenario.properties.invariants.is_empty(),
            stops_at_end: self.options.stops_at_end,
            is_examining: self.properties.is_busy()
                || (self.phase.part() == Part::Concluding
                    && self.properties.is_busy_in_background()),
            awaits_restart: self.programs.iter().any(Program::awaits_restart_after_step),
            // The three reasons to cut the run short.
            is_abandoned: self.is_abandoned(),
            has_timed_out: self.timed_out.is_some(),
            is_interrupted: self
                .interrupt
                .as_ref()
                .is_some_and(|it| it.ends_run(self.programs)),
        }
    }

    /// Moves the run to `phase`, and takes the first actions that this requires, such as the
    /// repairs before `progress` is tried, or beginning to end the programs.
    pub(super) fn enter(&mut self, phase: Phase, testbed: &mut Testbed<'_>) -> Result<()> {
        let before = std::mem::replace(&mut self.phase, phase);
        match phase.part() {
            // The first actions of a part are taken only once, even if the phase changes.
            part if part == before.part() => {}
            Part::Steps => {}
            Part::Repaired(goal) => {
                let now = testbed.now();
                self.programs
                    .environments
                    .phases
                    .begin(testbed, goal.key())?;
                let repairs = repairs(goal, self.scenario, testbed.nodes(), self.programs);
                self.repair(testbed, repairs)?;
                self.properties.begin_attempts(now);
            }
            Part::Awaiting(goal) => {
                self.repair_programs(testbed, goal)?;
                self.properties.attempt(testbed.now());
            }
            Part::Concluding => self.properties.conclude(),
            Part::Terminating => {
                self.judge_usage(testbed, true);
                self.termination = Some(Termination::begin(self.programs, testbed.now()));
            }
        }
        Ok(())
    }

    /// Moves the run on to `phase` once the programs have settled. If the run is ending its
    /// programs, the next process gets SIGTERM. If the run would end while a program seems to
    /// misuse corosync, the phase stays as it is, and the programs get more time. Returns whether anything
    /// was done.
    fn proceed(&mut self, phase: Phase, testbed: &mut Testbed<'_>) -> Result<bool> {
        testbed.state.player.end_steps();
        if matches!(phase.part(), Part::Concluding | Part::Terminating) && self.needs_grace(testbed)
        {
            testbed.state.grant_grace();
            return Ok(true);
        }
        let mut has_acted = phase != self.phase;
        self.enter(phase, testbed)?;
        if let Some(termination) = &mut self.termination {
            has_acted |= termination.signal_next(self.programs, testbed);
        }
        Ok(has_acted)
    }

    /// Returns whether the end of the run should be put off, because a program that seems to misuse
    /// corosync may only be slow. The run grants the extra time only once.
    fn needs_grace(&self, testbed: &mut Testbed<'_>) -> bool {
        !testbed.state.has_grace
            && self.misuse.is_none()
            && !usage::failures(testbed, &self.programs.all, true).is_empty()
    }

    /// Returns whether the run should end at once, without the rest of its scenario. That is so if
    /// a program could not be executed, or a property has failed, because the rest would only show
    /// the consequences. It is also so once `progress` has succeeded, if `quorate search` has asked
    /// to skip `eventually`.
    pub(super) fn is_abandoned(&self) -> bool {
        self.properties.ends_run() || self.programs.has_failed_to_start()
    }

    pub(super) fn is_terminating(&self) -> bool {
        self.phase.part() == Part::Terminating
    }

    /// Checks whether `--timeout` has expired, and if so, records what the run was waiting for.
    fn note_timeout(&mut self, testbed: &Testbed<'_>) {
        let (Some(deadline), None) = (&mut self.deadline, &self.timed_out) else {
            return;
        };
        if self.options.restarts_timeout_on_progress {
            let scheduler = testbed.scheduler();
            let is_virtual = !scheduler.follows_wall_clock();
            deadline.extend_on_advance(Position {
                step: testbed.player().position(),
                part: self.phase.part(),
                virtual_time: is_virtual.then(|| testbed.now()),
                is_wait_bounded: self.properties.is_unmet()
                    || self
                        .programs
                        .next_stop_deadline(scheduler.next_deadline())
                        .is_some()
                    || matches!(testbed.player().due(), Due::At(_) | Due::Command),
                are_programs_blocked: is_virtual && testbed.is_blocked_for_good(),
            });
        }
        if deadline.has_passed() {
            self.timeliness = if deadline.is_run_endless() && !self.programs.is_any_held() {
                Timeliness::Endless
            } else {
                Timeliness::TimedOut
            };
            self.timed_out = Some(HangDetector::explain_fully(testbed));
        }
    }

    /// Runs the scenario's remaining steps back to back, without letting programs react in between,
    /// as after the main program has ended. Returns when the run can move to its next phase, or has
    /// to wait for a command or for real time. `--timeout` is checked only at such waits.
    fn force_steps(&mut self, testbed: &mut Testbed<'_>) -> Result<()> {
        while self.interrupt.is_none() && !self.is_abandoned() {
            self.collect_command(testbed)?;
            if self.next_phase(Moment::Pass, testbed).is_some() {
                break;
            }
            if self.facts(testbed).steps != Steps::InVirtualTime {
                self.note_timeout(testbed);
                break;
            }
            if self.command.is_some() {
                break;
            }
            if self.is_action_due(testbed) || self.properties.is_busy() {
                self.note_timeout(testbed);
                if self.timed_out.is_none() {
                    break;
                }
            }
            let has_command = self.start_command(testbed)?;
            if !has_command {
                testbed.force_step()?;
                self.follow_steps(testbed)?;
                self.read(testbed)?;
            }
        }
        Ok(())
    }

    /// Returns whether the scenario itself may have kept the programs from fencing a node in a
    /// split cluster, so that they are not to blame. That is so if its steps have ended or stopped
    /// a program, or have enabled a `[[fault]]` that was disabled at the start.
    fn is_hindered(&self, testbed: &Testbed<'_>) -> bool {
        let faults = testbed.nodes().situation().faults;
        let mut faults = faults.iter().zip(&self.scenario.faults);
        faults.any(|(now, at_start)| now.on && !at_start.on)
            || self.programs.program_repairs().next().is_some()
    }

    fn is_debugged(&self) -> bool {
        self.debugger.as_ref().is_some_and(Debugger::is_running)
    }

    /// Blocks until the debugger lets the run continue. Timeouts in real time do not count while a
    /// debugger is running.
    pub(super) fn wait_for_debugger(&mut self, testbed: &mut Testbed<'_>) -> Result<()> {
        let mut was_debugged = self.is_debugged();
        while let Some(debugger) = &mut self.debugger {
            if !debugger.poll(self.programs, testbed)? {
                break;
            }
            std::thread::sleep(DEBUGGER_POLL);
            self.read(testbed)?;
            testbed.note(Influence::Held);
            was_debugged = true;
        }
        if was_debugged {
            self.deadline.iter_mut().for_each(Deadline::restart);
            self.termination
                .iter_mut()
                .for_each(Termination::restart_timeouts);
        }
        Ok(())
    }

    /// Forwards to the programs each signal that asks `quorate run` to terminate, and collects
    /// their output and exit statuses.
    fn read(&mut self, testbed: &mut Testbed<'_>) -> std::io::Result<()> {
        self.properties.collect();
        while let Some(info) = self.signals.read_signal()? {
            let Some(signal) = signals::note(&info).filter(|signal| *signal != Signal::SIGCHLD)
            else {
                continue;
            };
            let is_from_terminal = info.ssi_code == signals::FROM_TERMINAL;
            let is_ctrl_c = signal == Signal::SIGINT && is_from_terminal;
            // While a debugger runs, Ctrl-C is meant for the debugger.
            if is_ctrl_c && self.is_debugged() {
                continue;
            }
            self.debugger.iter_mut().for_each(Debugger::end);
            // Start the time limit for the programs' reaction, except after a Ctrl-C that the main
            // program may handle and survive, as a shell does.
            let is_left_to_main = is_ctrl_c && self.lasts_as_long_as_main();
            let new = Interrupt::new(signal, self.unexamined(testbed));
            let interrupt = self.interrupt.get_or_insert(new);
            interrupt.signal = signal;
            if !is_left_to_main {
                interrupt.set_deadline();
            }
            self.programs.begin_shutdown(signal);
            // The programs get a terminal's signal themselves, unless `--debug` has moved them to
            // other process groups.
            if !is_from_terminal || self.debugger.is_some() {
                self.programs.signal(signal);
            }
            self.programs.resume();
            testbed.note(Influence::Disturbed);
        }
        self.programs.collect(testbed)
    }

    /// Returns whether the run waits for its main program to exit, rather than terminating it when
    /// the scenario is over.
    fn lasts_as_long_as_main(&self) -> bool {
        !self.options.stops_at_end && self.programs.main().is_some()
    }

    /// Describes what the run would leave untested if a signal ended it now, as in
    /// `progress had not held`. Returns `None` if nothing would be missing.
    fn unexamined(&self, testbed: &Testbed<'_>) -> Option<String> {
        let steps = testbed.player().unfinished();
        if let Some(goal) = self.properties.awaited() {
            return steps.or(Some(format!("{} had not held", goal.key())));
        }
        let examines_end = !self.lasts_as_long_as_main() || !self.scenario.properties.is_empty();
        let rest = if self.options.has_second_run {
            "the second run had not ended"
        } else if self.properties.is_busy() || (examines_end && !self.is_terminating()) {
            "the end of the scenario was not examined"
        } else {
            return steps;
        };
        steps.or(Some(rest.to_owned()))
    }

    /// Describes what a signal has left untested. Returns `None` if there was no signal, or nothing
    /// is missing.
    ///
    /// The text normally dates from the arrival of the signal, which ends all testing. It is
    /// computed anew if a main program runs alone and the scenario has no property, because such a
    /// run can still test more after the signal.
    pub(super) fn left_unexamined(&self, testbed: &Testbed<'_>) -> Option<String> {
        let at_signal = self.interrupt.as_ref()?.unexamined.clone();
        let can_catch_up = self.lasts_as_long_as_main()
            && self.programs.all.len() == 1
            && self.scenario.properties.is_empty();
        if can_catch_up {
            return self.unexamined(testbed);
        }
        at_signal
    }

    /// Returns whether the run goes on although its main program has exited. It goes on only if a
    /// step has caused the exit. In addition, the run must be one that may start the program again,
    /// or that does not wait for its exit status.
    fn may_return(&self, main: &Program) -> bool {
        let acts = |operation: &Operation| {
            operation.target().is_some() || matches!(operation, Operation::PowerOn(_))
        };
        let has_no_result = matches!(self.scenario.exit_code, None | Some(0));
        main.was_ended_by_step()
            && ((self.options.stops_at_end && has_no_result)
                || self.scenario.properties.follow_repairs()
                || self.scenario.operations().any(acts))
    }

    /// Signals and starts programs as the scenario's latest steps have requested. Also schedules a
    /// check of the invariants after each step, and by chance after a change of the membership.
    fn follow_steps(&mut self, testbed: &mut Testbed<'_>) -> Result<()> {
        self.programs.follow(testbed)?;
        // With `progress_while_ended`, the programs that steps have ended must not restart by
        // themselves before `progress` has held.
        if self.scenario.progress_while_ended
            && testbed.player().due() == Due::Finished
            && self.properties.awaited() == Some(Goal::Progress)
        {
            self.programs.cancel_restarts_after_steps();
        }
        self.properties.observe(self.programs, testbed);
        Ok(())
    }

    fn is_action_due(&self, testbed: &Testbed<'_>) -> bool {
        let now = testbed.now();
        self.next_action(testbed).is_some_and(|at| at <= now)
    }

    /// Does one thing that is due: starts or signals a program, or else starts or polls the command
    /// of a property. Returns the real time for which the event loop may sleep before it checks
    /// whether the processes are blocked again.
    fn run_action(&mut self, testbed: &mut Testbed<'_>) -> Result<Duration> {
        if self.programs.wake_next(testbed)? {
            return Ok(Duration::ZERO);
        }
        let commands_before = self.commands().len();
        self.properties.act(self.programs, testbed)?;
        let is_retried = self.properties.is_unmet() && !self.properties.is_busy();
        match self.phase.part() {
            Part::Awaiting(goal) if is_retried => self.repair_programs(testbed, goal)?,
            _ => {}
        }
        let has_started = self.commands().len() > commands_before;
        let is_awaited = has_started && testbed.scheduler().pace() == Pace::Idle;
        Ok(if is_awaited {
            COMMAND_TIME
        } else {
            Duration::ZERO
        })
    }

    /// Restarts the programs that steps have ended, and continues those that steps have stopped, so
    /// that `progress` or `eventually` can hold. The run calls this repeatedly, because a stopped
    /// or slow program may obey a step's SIGTERM only after the first call.
    fn repair_programs(&mut self, testbed: &mut Testbed<'_>, goal: Goal) -> Result<()> {
        self.repair(
            testbed,
            program_repairs(goal, testbed.nodes(), self.programs),
        )
    }

    fn repair(&mut self, testbed: &mut Testbed<'_>, repairs: Vec<Operation>) -> Result<()> {
        for repair in repairs {
            // A refused repair is no error of the run: the log says why a node does not start, and
            // the property shows the consequence.
            drop(testbed.operate(&repair)?);
            self.repairs.push((testbed.now(), repair));
        }
        self.follow_steps(testbed)
    }

    /// Records and logs a failure for each program that misuses corosync (see `misuse`). This is
    /// done once, at the end of the scenario, and not at all if the run is abandoned, or if a
    /// signal has left something untested. Running programs are examined only if they
    /// `have_settled`.
    pub(super) fn judge_usage(&mut self, testbed: &mut Testbed<'_>, have_settled: bool) {
        self.has_loaded_corosync |= usage::has_loaded_corosync(&self.programs.all);
        if self.misuse.is_some() || self.left_unexamined(testbed).is_some() || self.is_abandoned() {
            return;
        }
        let failures = usage::failures(testbed, &self.programs.all, have_settled);
        let now = testbed.now();
        testbed.state.log.write_checks(now, &failures);
        self.misuse = Some(failures);
    }

    /// Starts the command of a step's `check` if it is due, and returns whether it has started.
    fn start_command(&mut self, testbed: &mut Testbed<'_>) -> Result<bool> {
        if testbed.player().due() == Due::Command && self.command.is_none() {
            let later = self.check_delay.postpone(testbed);
            if later.is_some() {
                return Ok(false);
            }
        }
        let now = testbed.now();
        let Some(check) = testbed.state.player.start_command(now) else {
            return Ok(false);
        };
        let environments = &mut self.programs.environments;
        let node = check.node.unwrap_or(self.options.node);
        self.command = Some(RunningCommand::start(
            environments,
            testbed,
            node,
            Caller::Check,
            &check.command,
        )?);
        Ok(true)
    }

    /// Records the result of a step's `check`, if its command has ended. Kills the command if its
    /// time is over.
    fn collect_command(&mut self, testbed: &mut Testbed<'_>) -> Result<()> {
        if !testbed.player().expects_command() {
            self.command = None;
        } else if let Some(command) = &mut self.command
            && let Some(result) = command.result(&mut self.programs.environments, testbed)?
        {
            self.command = None;
            testbed.command_ended(result);
        }
        Ok(())
    }

    /// Returns the running commands: at most one of a step's `check`, and two of properties.
    fn running_commands(&self) -> impl Iterator<Item = &RunningCommand> {
        self.command.iter().chain(self.properties.commands())
    }
}
