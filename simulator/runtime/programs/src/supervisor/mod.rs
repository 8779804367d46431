//! Starts, signals, kills and restarts the programs of a cluster, as a service manager would.
//!
//! Each program runs under a [launcher](crate::launch), which is the supervisor's child. A program
//! is identified by its index in the supervisor's list.
//!
//! With a seeded schedule, each start or signal that makes a program run waits in a queue until all
//! programs are blocked. Programs therefore start, and handle signals, one after another.
//!
//! This file starts and signals the programs, and `program` holds the state of each. The other
//! modules decide:
//!
//! * `exit`: whether an exit is a failure, and whether a restart follows. `failed` keeps a failure.
//! * `background`: whether the exit of a daemon counts as that of its program.
//! * `sanitizers`: whether a sanitizer has made a report.
//! * `stopping` and `processes`: which process gets SIGTERM, and when SIGKILL follows.
//! * `absence`: which programs stay down while `progress` is tried.
//! * `usage`: whether a program has connected to corosync and reads its events.

mod absence;
mod background;
mod exit;
mod failed;
mod processes;
mod program;
pub(crate) mod sanitizers;
mod stopping;
pub(crate) mod usage;

use std::cell::RefCell;
use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::os::fd::AsFd as _;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::rc::Rc;
use std::time::{Duration, SystemTime};

use anyhow::Context as _;
pub(crate) use failed::Failed;
use nix::sys::signal::Signal;
use processes::{kill_descendants, send};
pub use program::Spec;
pub(crate) use program::{Ended, Program};
use quorate_event_loop::evidence::{crash_of, is_sanitizer_summary};
use quorate_event_loop::{NodeProgram, Testbed, findings};
use quorate_preload_protocol::programs::BACKTRACE;
use quorate_random::Rng;
use quorate_scenario::NodeId;
use quorate_scenario::log::LogEvent;
use quorate_scenario::{
    self as scenario, Check, DaemonState, Operation, ProgramAction, Scenario, Signalling, Target,
    Voids,
};
use quorate_schedule::process::{is_held, with_descendants};

use crate::launch::reports::Pipe;
use crate::launch::{self, Leftovers};
use crate::node_environments::{NodeEnvironments, Role, Start};
use crate::output::ProgramOutput;
use crate::syslog::{Syslog, label_syslog};
use exit::NOT_EXECUTED;
use program::Life;

/// A queued action that makes a program run: its start, or a signal to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wake {
    Start,
    /// Sends a signal that a step has requested while the program's start was still queued.
    AfterStart(scenario::Signal),
    /// Sends a step's SIGTERM.
    Terminate,
    /// Sends a step's SIGCONT.
    Continue,
    /// Ends the program's remaining processes, because a daemon that it has forked has failed.
    End,
}

/// Owns the processes of all programs, and records how each program ends. Dropping the supervisor
/// kills the programs.
#[derive(Debug)]
pub struct Supervisor<'a> {
    scenario: &'a Scenario,
    pub(crate) environments: NodeEnvironments,
    pub(crate) output: Rc<RefCell<ProgramOutput>>,
    /// All programs, with the main program first.
    pub(crate) all: Vec<Program>,
    /// The pending actions, each with the index of its program.
    queue: VecDeque<(usize, Wake)>,
    /// The pipe through which the launchers report exits. [`Self::begin`] creates the pipe.
    pipe: Option<Pipe>,
    powered_off: BTreeSet<NodeId>,
    /// The signals that have been used to end the run. Once there is such a signal, no program
    /// starts.
    shutdown_signals: Vec<Signal>,
    /// The virtual time at which the supervisor next polls which processes are connected to a real
    /// corosync.
    next_lookup: Duration,
    /// Whether a step's operation has hit the cluster while a program under test was running, which
    /// shows that the run has tested something. The flag is updated whenever a program exits.
    pub(crate) has_met_operation: bool,
}

/// Lists all programs of a run: first `specs`, which are the programs of the command line, and then
/// each `[[program]]` of the scenario, once for each of its nodes.
///
/// # Errors
///
/// If a step names a program that its node does not have.
pub fn specs(scenario: &Scenario, mut specs: Vec<Spec>) -> anyhow::Result<Vec<Spec>> {
    for program in &scenario.programs {
        specs.extend(program.nodes.iter().map(|&node| Spec {
            node,
            name: program.name.clone(),
            words: program.words.clone(),
            role: Role::Service,
            leftovers: Leftovers::Follow,
            restart_after: program.restart_after,
            stop_timeout: program.stop_timeout,
            is_client: program.is_client,
            is_searched: program.is_replaceable,
        }));
    }
    for step in &scenario.steps {
        if let Some(target) = step.operation.as_ref().and_then(Operation::target) {
            let found = target.find(specs.iter().map(|spec| (spec.node, spec.name.as_str())));
            found.with_context(|| scenario.place(step.line).to_string())?;
        }
    }
    Ok(specs)
}

impl<'a> Supervisor<'a> {
    /// Queues the start of all programs. With a seeded schedule, the seed chooses the order in
    /// which the nodes start their programs.
    pub(crate) fn new(
        scenario: &'a Scenario,
        specs: &[Spec],
        environments: NodeEnvironments,
        output: Rc<RefCell<ProgramOutput>>,
    ) -> Self {
        let mut order: Vec<_> = (0..specs.len()).collect();
        if scenario.schedule.is_seeded() {
            // The random key depends only on the node, so the programs of one node keep their
            // order.
            order.sort_by_key(|&index| {
                let node = u64::from(specs[index].node.0);
                Rng::new(scenario.seed ^ (node << 32)).next_u64()
            });
        }
        Self {
            scenario,
            environments,
            output,
            all: specs.iter().cloned().map(Program::new).collect(),
            queue: order
                .into_iter()
                .map(|index| (index, Wake::Start))
                .collect(),
            pipe: None,
            powered_off: BTreeSet::new(),
            shutdown_signals: Vec::new(),
            next_lookup: Duration::ZERO,
            has_met_operation: false,
        }
    }

    /// Opens the pipe through which the launchers report exits, and boots the nodes that have their
    /// own network. The programs start with the first call of `follow`, or with a seeded schedule
    /// one by one in `wake_next`.
    pub(crate) fn prepare(&mut self, testbed: &mut Testbed<'_>) -> io::Result<()> {
        // The programs of a node wait for `power_on` if only a later corosync.conf lists the node,
        // or if the setup has powered it off.
        let is_absent = |spec: &Spec| {
            spec.role == Role::Service && testbed.nodes().config().node(spec.node).is_none()
        };
        self.queue
            .retain(|(index, _)| !is_absent(&self.all[*index].spec));
        let absent = self
            .all
            .iter()
            .map(|it| &it.spec)
            .filter(|it| is_absent(it));
        self.powered_off.extend(absent.map(|spec| spec.node));
        for syslog in self.environments.syslogs.values() {
            testbed
                .watch_fd(syslog.socket.as_fd())
                .map_err(io::Error::other)?;
        }
        let pipe = self.pipe.insert(Pipe::create(&pipe_path(testbed))?);
        testbed.watch_fd(pipe.0.as_fd()).map_err(io::Error::other)?;
        self.environments.share_clock(testbed);
        let setup = testbed.take_program_actions();
        if self.scenario.has_labels {
            for (target, action) in setup {
                self.act_on(testbed, &target, action)?;
            }
        }
        self.register(testbed);
        self.connect(testbed)
    }

    fn connect(&mut self, testbed: &mut Testbed<'_>) -> io::Result<()> {
        // The step `up` gives a node power without starting its programs.
        self.environments.connect(testbed, |testbed, node| {
            !self.powered_off.contains(&node)
                || testbed.nodes().daemon_state(node) != Some(DaemonState::Down)
        })
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Program> {
        self.all.iter()
    }

    pub(crate) fn main(&self) -> Option<&Program> {
        Program::main_of(&self.all)
    }

    /// Returns the process id of each running program's launcher.
    fn running(&self) -> impl Iterator<Item = u32> {
        self.all.iter().filter_map(Program::process)
    }

    pub(crate) fn has_running(&self) -> bool {
        self.running().next().is_some()
    }

    /// Returns whether the kernel keeps a process of any program from running, because it is
    /// stopped, frozen or waiting for a device. A timeout of the run may then not be the program's
    /// fault.
    pub(crate) fn is_any_held(&self) -> bool {
        with_descendants(self.running()).into_iter().any(is_held)
    }

    /// Returns whether a program under test has ever been started on `node`.
    pub(crate) fn has_started_on(&self, node: NodeId) -> bool {
        self.programs_on(node)
            .any(|program| !program.spec.is_client && program.starts > 0)
    }

    pub(crate) fn is_powered_off(&self, node: NodeId) -> bool {
        self.powered_off.contains(&node)
    }

    /// Returns whether all programs have ended, and none will start again without a further step.
    pub(crate) fn have_ended(&self) -> bool {
        let is_due = self.all.iter().any(|program| program.restart_at.is_some());
        !self.has_running() && self.queue.is_empty() && !is_due
    }

    /// Returns the virtual time at which a program next has to be started, signalled or killed.
    pub(crate) fn due(&self, testbed: &Testbed<'_>) -> Option<Duration> {
        let restarts = self.all.iter().filter_map(|program| program.restart_at);
        restarts
            .chain(self.next_stop_deadline(testbed.scheduler().next_deadline()))
            .chain(self.first_ready(testbed).map(|_| testbed.now()))
            .min()
    }

    /// Returns the position in `queue` of the first entry that can be carried out now. A start
    /// waits while the corosync on its node is still starting up, as with systemd's `After=`.
    fn first_ready(&self, testbed: &Testbed<'_>) -> Option<usize> {
        self.queue.iter().position(|&(index, wake)| {
            !matches!(wake, Wake::Start | Wake::AfterStart(_))
                || !testbed.backend.is_starting(self.all[index].spec.node)
        })
    }

    /// Forwards the programs' new output, and records the programs that have exited.
    pub(crate) fn collect(&mut self, testbed: &mut Testbed<'_>) -> io::Result<()> {
        self.forward(testbed);
        Syslog::receive_all(&mut self.environments.syslogs);
        self.read_reports(testbed);
        for index in 0..self.all.len() {
            let Some(child) = &mut self.all[index].child else {
                continue;
            };
            let Some(status) = child.try_wait()? else {
                continue;
            };
            // The program may have died because its node has been rebooted from within.
            let node = self.all[index].spec.node;
            if let Some(restarts) = self.environments.take_reset(node)? {
                self.reset(testbed, node, restarts)?;
            } else {
                let code = self.exit_code(testbed, index, status);
                self.record_exit(testbed, index, code);
            }
        }
        Ok(())
    }

    /// Returns the exit status that counts for a program whose launcher has ended with `status`. If
    /// a daemon that the program has forked has failed, the result is that daemon's status instead.
    fn exit_code(&mut self, testbed: &mut Testbed<'_>, index: usize, status: ExitStatus) -> i32 {
        self.read_reports(testbed);
        self.queue.retain(|queued| *queued != (index, Wake::End));
        let daemon_status = self.all[index].life.background.status;
        daemon_status.unwrap_or(launch::code(status))
    }

    /// Cuts a node's power after one of its programs has called reboot(2), as it does to fence
    /// itself. If the call `restarts` the node, the power is turned on again.
    fn reset(&mut self, testbed: &mut Testbed<'_>, node: NodeId, restarts: bool) -> io::Result<()> {
        let mut operations = vec![Operation::PowerOff(vec![node])];
        if restarts {
            operations.push(Operation::PowerOn(vec![node]));
        }
        for operation in &operations {
            testbed.state.player.expect_interference();
            // A refusal is no error of the run, and the log says why a node does not start.
            drop(testbed.operate(operation).map_err(io::Error::other)?);
        }
        self.follow(testbed)
    }

    /// Assigns each process that has newly connected to corosync to its program, and carries out
    /// what steps have requested.
    pub(crate) fn follow(&mut self, testbed: &mut Testbed<'_>) -> io::Result<()> {
        for process in findings::take_new_processes(testbed) {
            let is_parent = |program: &&mut Program| {
                program
                    .process()
                    .is_some_and(|id| process.lineage.contains(&id))
            };
            if let Some(program) = self.all.iter_mut().find(is_parent) {
                if program.spec.is_client {
                    testbed.add_test_tool(process.id);
                }
                program.life.connected.insert(process.id);
                program.has_ever_connected = true;
                program.life.background.add_client(process.lineage);
            }
        }
        if testbed.now() >= self.next_lookup {
            self.look_up_real_connections(testbed);
        }
        for (target, action) in testbed.take_program_actions() {
            self.act_on(testbed, &target, action)?;
        }
        self.connect(testbed)?;
        for (index, program) in self.all.iter_mut().enumerate() {
            let node = program.spec.node;
            let is_up = || testbed.nodes().daemon_state(node) == Some(DaemonState::Up);
            if program.life.awaits_corosync && is_up() && !self.powered_off.contains(&node) {
                program.life.awaits_corosync = false;
                self.queue.push_back((index, Wake::Start));
            }
        }
        // Without a seeded schedule, nothing has to wait for the programs to block.
        if !self.scenario.schedule.is_seeded() {
            while self.wake_next(testbed)? {}
        }
        Ok(())
    }

    /// Carries out an action that a step has requested for the node and the programs in `target`.
    /// It signals or starts the programs, cuts the node's power, or installs a new corosync.conf on
    /// the node.
    fn act_on(
        &mut self,
        testbed: &mut Testbed<'_>,
        target: &Target,
        action: ProgramAction,
    ) -> io::Result<()> {
        // Powering on also ends the node's namespaces, and with them the checks that have run there
        // while it had no power.
        let has_power_changed = match action {
            ProgramAction::PowerOff => self.powered_off.insert(target.node),
            ProgramAction::Start => self.powered_off.remove(&target.node),
            ProgramAction::Signal(_) => false,
            ProgramAction::Configure => return self.environments.install(testbed, target.node),
        };
        if has_power_changed {
            if self.environments.debugged == Some(target.node) {
                // Kill the programs first, because the namespaces end only when the debugger has
                // seen its process exit.
                let own = self.all.iter().filter(|it| it.spec.node == target.node);
                own.filter_map(Program::process).for_each(kill_descendants);
            }
            self.environments.power_off(testbed, target.node)?;
        }
        for index in 0..self.all.len() {
            let spec = &self.all[index].spec;
            if target.includes(spec.node, &spec.name) {
                self.act(testbed, index, action)?;
            }
        }
        Ok(())
    }

    /// Carries out a step's action on one program. Starts, SIGTERM and SIGCONT are only queued
    /// here. For SIGKILL, SIGSTOP and a power cut, the program's processes are already frozen.
    fn act(
        &mut self,
        testbed: &mut Testbed<'_>,
        index: usize,
        action: ProgramAction,
    ) -> io::Result<()> {
        let program = &mut self.all[index];
        // Handle everything but a signal to a running program here.
        let signal = match action {
            ProgramAction::Start => {
                self.queue.push_back((index, Wake::Start));
                return Ok(());
            }
            ProgramAction::PowerOff => {
                // A power cut also cancels the program's queued starts and signals, and its
                // restart.
                self.queue.retain(|(queued, _)| *queued != index);
                self.kill(testbed, index)?;
                self.all[index].restart_at = None;
                return Ok(());
            }
            ProgramAction::Configure => return Ok(()),
            ProgramAction::Signal(signal) if program.child.is_none() => {
                // The program does not run. Keep the signal for later if its start is queued, and
                // otherwise drop it.
                if self.queue.contains(&(index, Wake::Start)) {
                    self.queue.push_back((index, Wake::AfterStart(signal)));
                }
                return Ok(());
            }
            ProgramAction::Signal(signal) => signal,
        };
        let event = LogEvent::ProgramSignalled {
            program: program.spec.name.clone(),
            signal: signal.to_string(),
        };
        testbed.log_event(program.spec.node, event);
        program.life.is_stopped |= signal == scenario::Signal::Stop;
        // SIGTERM and SIGCONT make the program run, so they wait in the queue. For SIGSTOP the
        // program is already frozen, and only a queued SIGCONT must not undo that.
        match signal {
            scenario::Signal::Kill => self.kill(testbed, index)?,
            scenario::Signal::Term => self.queue.push_back((index, Wake::Terminate)),
            scenario::Signal::Cont => self.queue.push_back((index, Wake::Continue)),
            scenario::Signal::Stop => self
                .queue
                .retain(|queued| *queued != (index, Wake::Continue)),
        }
        Ok(())
    }

    /// Starts, signals or kills one program, if that is due. Returns whether anything was due.
    pub(crate) fn wake_next(&mut self, testbed: &mut Testbed<'_>) -> io::Result<bool> {
        let now = testbed.now();
        if self
            .next_stop_deadline(Some(now))
            .is_some_and(|at| at <= now)
        {
            self.kill_at_stop_deadline(now);
            return Ok(true);
        }
        let Some((index, wake)) = self.take_next_wake(testbed) else {
            return Ok(false);
        };
        if wake == Wake::Terminate {
            self.look_up_real_connections(testbed);
        }
        let program = &mut self.all[index];
        // The second value is the program's launcher, which exists only while the program runs.
        match (wake, program.process()) {
            (Wake::Start, None) if self.shutdown_signals.is_empty() => {
                self.spawn(testbed, index)?
            }
            (Wake::Terminate, Some(launcher)) => {
                let receivers = processes::to_terminate(launcher, &program.life.connected);
                // The signal can excuse the program's exit only if some receiver does not ignore
                // it.
                if !receivers.iter().all(|id| processes::ignores_sigterm(*id)) {
                    program.life.step_signal = Some(Signal::SIGTERM);
                    program.life.background.expect_sigterm(launcher);
                }
                for process in receivers {
                    send(process, Signal::SIGTERM);
                }
            }
            (Wake::AfterStart(signal), Some(launcher)) => {
                if let scenario::Signal::Kill | scenario::Signal::Stop = signal {
                    quorate_schedule::process::freeze(launcher);
                }
                self.act(testbed, index, ProgramAction::Signal(signal))?;
            }
            (Wake::End, Some(launcher)) => send(launcher, launch::END),
            (Wake::Continue, Some(_)) => program.resume(),
            (Wake::Start, _) | (_, None) => {}
        }
        Ok(true)
    }

    /// Returns the action to carry out now, with the index of its program. A queued action is
    /// removed from the queue, and goes before an automatic restart.
    fn take_next_wake(&mut self, testbed: &mut Testbed<'_>) -> Option<(usize, Wake)> {
        let Some(position) = self.first_ready(testbed) else {
            let now = testbed.now();
            let is_due = |program: &Program| program.restart_at.is_some_and(|at| at <= now);
            let index = self.all.iter().position(is_due)?;
            return Some((index, Wake::Start));
        };
        let (index, wake) = self.queue.remove(position)?;
        if wake == Wake::Start
            && let Some(daemons) = testbed.backend.daemons()
        {
            daemons.slow_starts.end(self.all[index].spec.node);
        }
        Some((index, wake))
    }

    fn spawn(&mut self, testbed: &mut Testbed<'_>, index: usize) -> io::Result<()> {
        let program = &mut self.all[index];
        let Spec { node, role, .. } = program.spec;
        // Tell the sanitizers and the preload library where to leave the details of a failure.
        let mut variables = sanitizers::variables(&sanitizer_log(testbed, index));
        variables.push((
            BACKTRACE.to_str().unwrap_or_default(),
            backtrace_file(testbed, index).into(),
        ));
        let output = self
            .output
            .borrow_mut()
            .add(index, (node, &program.spec.name), testbed)?;
        let stop_timeout = program.spec.stop_timeout;
        let start = Start {
            repeat: None,
            options: launch::Options {
                leftovers: program.spec.leftovers,
                pipe: Some(pipe_path(testbed)),
                index,
                stop_timeout: stop_timeout.map(|time| time.as_secs_f64().ceil() as u32),
                ..launch::Options::default()
            },
            variables,
            node,
            words: &program.spec.words,
            output,
            role,
            program_key: index as u64,
            start_key: program.starts,
        };
        // Read the wall clock before the start, so that no core file of the program is older.
        let launched = SystemTime::now();
        program.child = Some(self.environments.spawn(testbed, start)?);
        program.starts += 1;
        program.restart_at = None;
        program.life = Life {
            began_at: testbed.now(),
            steps_before: testbed.player().position(),
            launched: Some(launched),
            began_without_corosync: !usage::has_corosync(testbed, node),
            ..Life::default()
        };
        if self.scenario.has_labels {
            let program = program.spec.name.clone();
            testbed.log_event(node, LogEvent::ProgramStarted { program });
        }
        // Give the event loop the new process id, so that virtual time waits for the program.
        self.register(testbed);
        Ok(())
    }

    /// Kills a program, waits for its end, and records the exit. The kill is no failure, but a
    /// crash that has preceded it still is.
    fn kill(&mut self, testbed: &mut Testbed<'_>, index: usize) -> io::Result<()> {
        let program = &mut self.all[index];
        let Some(child) = &mut program.child else {
            return Ok(());
        };
        if child.try_wait()?.is_none() {
            kill_descendants(child.id());
            // The launcher kills the processes that the program has started in the meantime.
            send(child.id(), launch::KILL);
        }
        // The program may have failed before the kill, while its last processes were still ending.
        // An error status proves that only if the program cannot have run since the step.
        let status = child.wait()?;
        let code = self.exit_code(testbed, index, status);
        let is_exact = self.scenario.schedule.is_seeded() && testbed.scheduler().can_skip();
        let has_crashed = crash_of(code).is_some();
        // Higher statuses stand for signals, and so may come from the kill itself.
        let has_exited = (1..=125).contains(&code) || NOT_EXECUTED.contains(&code);
        if has_crashed || (is_exact && has_exited) {
            self.record_exit(testbed, index, code);
        } else {
            self.all[index].life.step_signal = Some(Signal::SIGKILL);
            self.record_exit(testbed, index, 128 + Signal::SIGKILL as i32);
        }
        Ok(())
    }

    /// Tells the event loop which programs exist, and which of them are running.
    fn register(&self, testbed: &mut Testbed<'_>) {
        let programs = self.all.iter().map(|program| NodeProgram {
            node: program.spec.node,
            name: program.spec.name.clone(),
            process: program.process(),
        });
        testbed.state.programs.all = programs.collect();
    }

    /// Prints and logs the programs' new output, and records when a sanitizer's report has
    /// appeared.
    fn forward(&mut self, testbed: &mut Testbed<'_>) {
        // Take the lines in a statement of their own, because writing the log borrows the output
        // again.
        let lines = self.output.borrow_mut().take_lines(testbed.now());
        for line in &lines {
            let LogEvent::Output { program, text } = &line.event else {
                continue;
            };
            if is_sanitizer_summary(text) {
                for writer in &mut self.all {
                    if Some(writer.spec.node) == line.node && writer.spec.name == *program {
                        writer.reported_at.get_or_insert(line.at);
                    }
                }
            }
        }
        testbed.log(&lines);
    }

    /// Prints and logs what programs have sent to syslog. Call it while the programs are blocked,
    /// so that the order of all output is deterministic.
    pub(crate) fn show_syslog(&mut self, testbed: &mut Testbed<'_>) {
        for (&node, syslog) in &mut self.environments.syslogs {
            let messages = std::mem::take(&mut syslog.messages);
            // The machine of corosync-qnetd has the id 0, and is no node of the log.
            if !messages.is_empty() && node != NodeId(0) {
                syslog.taken_at = testbed.now();
                let lines = label_syslog(testbed.now(), node, messages);
                // The messages of programs that a test has started are only logged. The test's
                // report shows them from the log.
                if self.all.iter().any(|program| program.spec.node == node)
                    || self.environments.has_real_daemons
                {
                    self.output.borrow().print_syslog(&lines);
                }
                testbed.log(&lines);
            }
        }
    }

    /// Returns whether a program could not be executed, so that the run has nothing to examine.
    pub(crate) fn has_failed_to_start(&self) -> bool {
        let unconnected = self.all.iter().filter(|it| !it.has_ever_connected);
        unconnected
            .filter_map(|it| Some(it.failure.as_ref()?.ended))
            .any(|Ended { code, steps, .. }| {
                steps == 0 && NOT_EXECUTED.contains(&code) && self.scenario.exit_code != Some(code)
            })
    }

    /// Returns a skipped check for each program that the scenario cannot have tested, because it
    /// never started, or exited with 0 or aborted before the first step. For the main program, only
    /// an abort counts.
    pub(crate) fn untested(&self, now: Duration) -> impl Iterator<Item = Check> {
        let has_steps = !self.scenario.steps.is_empty();
        let main_count = usize::from(self.main().is_some());
        (0..).zip(&self.all).filter_map(move |(index, program)| {
            let (at, reason) = match program.first_end.filter(|ended| ended.steps == 0) {
                Some(ended) if ended.is_allowed_abort && (has_steps || !program.has_ever_connected) => {
                    (ended.at, "it has aborted before the first step")
                }
                _ if index < main_count => return None,
                _ if program.starts == 0 => (now, "it was never started"),
                Some(ended) if ended.code == 0 && has_steps => (
                    ended.at,
                    "it ended with 0 before the first step, as a daemon does whose pid file another node has taken",
                ),
                _ => return None,
            };
            let name = format!("{}: runs during the steps", program.title());
            // A command that sets something up ends with 0 too.
            let has_succeeded = program.first_end.is_some_and(|ended| ended.code == 0);
            let voids = if has_succeeded { Voids::Nothing } else { Voids::Pass };
            Some(Check::skipped(name, at, reason).voiding(voids))
        })
    }

    /// Returns how many steps had run by the time the last program exited. Any later step has
    /// tested nothing. Returns `None` if a program is still running, or none was started.
    pub(crate) fn steps_seen(&self) -> Option<usize> {
        let started = self.all.iter().filter(|program| program.starts > 0);
        let seen: Option<Vec<_>> = started
            .map(|program| Some(program.ended()?.steps))
            .collect();
        seen?.into_iter().max()
    }

    /// Records that the run is ending its programs with this signal. From now on, dying of the
    /// signal is no failure, and no program starts.
    pub(crate) fn begin_shutdown(&mut self, signal: Signal) {
        self.shutdown_signals.push(signal);
        self.queue.clear();
        self.all
            .iter_mut()
            .for_each(|program| program.restart_at = None);
    }

    pub(crate) fn signal(&self, signal: Signal) {
        self.running().for_each(|launcher| send(launcher, signal));
    }

    /// Returns the operations that restart the programs which steps have ended, and continue the
    /// programs which steps have stopped.
    pub(crate) fn program_repairs(&self) -> impl Iterator<Item = Operation> {
        self.all.iter().filter_map(|program| {
            let (node, name) = (program.spec.node, Some(program.spec.name.clone()));
            if program.life.is_stopped && program.child.is_some() {
                let signal = scenario::Signal::Cont;
                return Some(Operation::Signal(Signalling {
                    node,
                    signal,
                    program: name,
                }));
            }
            let has_no_power = self.is_powered_off(node) && program.child.is_none();
            let is_down = program.was_ended_by_step() || has_no_power;
            (is_down && program.restart_at.is_none()).then_some(Operation::StartProgram(Target {
                node,
                program: name,
            }))
        })
    }

    /// Continues the programs that a step has stopped.
    pub(crate) fn resume(&mut self) {
        self.all.iter_mut().for_each(Program::resume);
    }

    /// Kills all programs at one instant, without counting that as their failure.
    pub(crate) fn abort(&mut self, testbed: &mut Testbed<'_>) -> io::Result<()> {
        self.running().for_each(quorate_schedule::process::freeze);
        self.begin_shutdown(Signal::SIGKILL);
        (0..self.all.len()).try_for_each(|index| self.kill(testbed, index))
    }

    /// Waits until each launcher has executed its program or has failed to, so that a missing
    /// program is noticed.
    pub(crate) fn wait_launched(&mut self, testbed: &mut Testbed<'_>) -> io::Result<()> {
        for index in 0..self.all.len() {
            while let Some(launcher) = self.all[index].process() {
                if !processes::is_launching(launcher)? {
                    break;
                }
                std::thread::sleep(Duration::from_millis(1));
                self.collect(testbed)?;
            }
        }
        self.collect(testbed)
    }
}

fn pipe_path(testbed: &Testbed<'_>) -> PathBuf {
    testbed.directory().join("launchers")
}

/// Returns the file to which a sanitizer or the preload library writes the details of a program's
/// failure.
fn file_of(testbed: &Testbed<'_>, program: usize, subject: &str) -> PathBuf {
    testbed
        .directory()
        .join(format!("{subject}-of-program-{program}"))
}

fn sanitizer_log(testbed: &Testbed<'_>, program: usize) -> PathBuf {
    file_of(testbed, program, "sanitizers")
}

fn backtrace_file(testbed: &Testbed<'_>, program: usize) -> PathBuf {
    file_of(testbed, program, "backtrace")
}

impl Drop for Supervisor<'_> {
    fn drop(&mut self) {
        self.signal(launch::KILL);
        for child in self.all.iter_mut().filter_map(|it| it.child.as_mut()) {
            // The exit status of a killed program does not matter.
            let _ = child.wait();
        }
        // Also kill the orphans of any launcher that was itself killed.
        kill_descendants(std::process::id());
    }
}
