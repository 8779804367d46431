//! Records the state of one program on one node, through all its restarts.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::time::{Duration, SystemTime};

use nix::sys::signal::Signal;
use quorate_event_loop::Testbed;
use quorate_event_loop::evidence::crash_of;
use quorate_event_loop::judge::{self, Record};
use quorate_machines::Child;
use quorate_scenario::NodeId;

use super::Failed;
use super::background::Background;
use super::processes::continue_descendants;
use crate::launch::Leftovers;
use crate::node_environments::Role;

/// Says which program runs on which node, and how it is restarted and stopped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Spec {
    pub(crate) node: NodeId,
    pub(crate) name: String,
    /// The program's executable and its arguments.
    pub words: Vec<OsString>,
    pub(crate) role: Role,
    pub leftovers: Leftovers,
    pub(crate) restart_after: Option<Duration>,
    pub(crate) stop_timeout: Option<Duration>,
    /// Whether the program has `client = true`, and so is a tool of the test and not under test
    /// itself.
    pub(crate) is_client: bool,
    /// Whether a search has started the program on several nodes in place of a main program.
    pub(crate) is_searched: bool,
}

impl Spec {
    /// Describes a program of the command line, which is never restarted automatically.
    pub fn foreground(node: NodeId, words: Vec<OsString>) -> Self {
        let name = words.first().map(|word| word.to_string_lossy());
        Self {
            node,
            name: name.unwrap_or_default().into_owned(),
            words,
            role: Role::Foreground,
            leftovers: Leftovers::Follow,
            restart_after: None,
            stop_timeout: None,
            is_client: false,
            is_searched: false,
        }
    }
}

#[derive(Debug)]
pub(crate) struct Program {
    pub(crate) spec: Spec,
    /// The program's launcher, while the program runs.
    pub(super) child: Option<Child>,
    /// How many times the program has been started.
    pub(super) starts: u64,
    pub(super) life: Life,
    pub(super) has_ever_connected: bool,
    /// The virtual time at which the program will be restarted automatically.
    pub(super) restart_at: Option<Duration>,
    /// The first exit of the program that fails the run.
    pub(crate) failure: Option<Failed>,
    /// The virtual time at which a sanitizer's report was printed. A report in a child process does
    /// not end the program.
    pub(super) reported_at: Option<Duration>,
    /// How many times in a row the program has failed soon after its start.
    pub(super) failures_in_a_row: u32,
    /// The program's first exit. It stays `None` if the program exits only once the run has begun
    /// to end its programs.
    pub(super) first_end: Option<Ended>,
}

/// What the supervisor knows about one execution of a program, from a start to the following exit.
#[derive(Debug, Default)]
pub(super) struct Life {
    /// The program's processes that have connected to corosync.
    pub(super) connected: BTreeSet<u32>,
    /// The processes that have received SIGTERM at the end of the run.
    pub(super) terminated: BTreeSet<u32>,
    /// When the run has first sent SIGTERM to any process of the program in order to end it. The
    /// program's time to stop counts from here.
    pub(super) stopping_since: Option<Duration>,
    /// Whether the run has killed the program because it had not exited in time after SIGTERM.
    pub(super) has_outlasted_stop: bool,
    pub(super) background: Background,
    pub(super) began_at: Duration,
    /// The number of steps that had run before the program's start.
    pub(super) steps_before: usize,
    /// The time of the program's start by the wall clock, by which its core file is recognized.
    pub(super) launched: Option<SystemTime>,
    pub(super) began_without_corosync: bool,
    /// Whether a step has stopped the program with SIGSTOP.
    pub(super) is_stopped: bool,
    /// The signal with which a step has ended the program, or has asked it to end.
    pub(super) step_signal: Option<Signal>,
    pub(super) ended: Option<Ended>,
    /// Whether the program has ended because its corosync has.
    pub(super) has_followed_corosync: bool,
    /// Whether the program starts again as soon as its corosync runs.
    pub(super) awaits_corosync: bool,
}

/// The status and the moment of a program's exit.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Ended {
    /// The exit status, as a shell shows it.
    pub(crate) code: i32,
    /// The virtual time of the exit.
    pub(crate) at: Duration,
    /// The number of steps that had run before the exit.
    pub(crate) steps: usize,
    /// The number of the scenario's `[[step]]` tables that had yet to run at the exit.
    pub(crate) steps_left: usize,
    /// Whether the status comes from a process in the background, and not from the program's first
    /// process.
    pub(crate) is_of_orphan: bool,
    pub(crate) is_allowed_abort: bool,
}

impl Ended {
    pub(super) fn now(code: i32, testbed: &Testbed<'_>) -> Self {
        Self {
            code,
            at: testbed.now(),
            steps: testbed.player().position(),
            steps_left: testbed.player().steps_left(),
            is_of_orphan: false,
            is_allowed_abort: testbed.state.scenario.allows_abort(code),
        }
    }

    /// Returns the signal that has killed the program, if the exit status stands for one.
    pub(crate) fn signal(self) -> Option<Signal> {
        Signal::try_from(self.code - 128).ok()
    }

    /// Returns the subject for a message about the exit, or `None` for the program's first process.
    pub(crate) fn subject(self) -> Option<&'static str> {
        self.is_of_orphan.then_some(judge::ORPHAN)
    }
}

impl Program {
    /// Returns the main program of a run, which is the first program of the command line.
    pub(crate) fn main_of(all: &[Self]) -> Option<&Self> {
        all.first()
            .filter(|first| first.spec.role == Role::Foreground)
    }

    pub(super) fn new(spec: Spec) -> Self {
        Self {
            spec,
            child: None,
            starts: 0,
            life: Life::default(),
            has_ever_connected: false,
            restart_at: None,
            failure: None,
            reported_at: None,
            failures_in_a_row: 0,
            first_end: None,
        }
    }

    /// Returns the process id of the program's launcher, from which all processes of the program
    /// descend.
    pub(crate) fn process(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    /// Sends SIGCONT to the program if a step has stopped it.
    pub(super) fn resume(&mut self) {
        if std::mem::take(&mut self.life.is_stopped) {
            self.process().into_iter().for_each(continue_descendants);
        }
    }

    pub(crate) fn connected(&self) -> &BTreeSet<u32> {
        &self.life.connected
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.life.is_stopped
    }

    /// Returns the program's last exit, unless the program has been started again.
    pub(crate) fn ended(&self) -> Option<Ended> {
        self.life.ended
    }

    /// Returns whether the program has ended because a step has signalled it, cut its power or
    /// ended its corosync.
    pub(crate) fn was_ended_by_step(&self) -> bool {
        let (Some(ended), Some(step_signal)) = (self.life.ended, self.life.step_signal) else {
            return self.life.has_followed_corosync;
        };
        ended.signal().is_none_or(|signal| signal == step_signal) || step_signal == Signal::SIGKILL
    }

    /// Returns whether the program has ended with its corosync, or by an abort that the scenario
    /// allows.
    pub(crate) fn has_ended_on_purpose(&self) -> bool {
        let has_aborted = self.life.ended.is_some_and(|ended| ended.is_allowed_abort);
        self.failure.is_none() && (has_aborted || self.life.has_followed_corosync)
    }

    pub(crate) fn awaits_restart_after_step(&self) -> bool {
        self.restart_at.is_some() && self.was_ended_by_step()
    }

    /// Returns whether the program has failed by a crash or a sanitizer's report, or is a client of
    /// corosync that has not stopped in time. Unlike an error status, those fail a `[[program]]`
    /// even during the cleanup, when the exits have already been judged.
    pub(crate) fn has_crashed(&self) -> bool {
        self.failure.as_ref().is_some_and(|failed| {
            let is_late = failed.is_late && self.has_ever_connected;
            failed.report.is_some() || crash_of(failed.ended.code).is_some() || is_late
        })
    }

    /// Returns the exit status of the program that has failed first. If a run has no main program,
    /// the scenario's `exit_code` is compared with this status.
    pub(crate) fn first_failed_status<'p>(programs: impl Iterator<Item = &'p Self>) -> Option<i32> {
        let failures = programs.filter_map(|program| Some(program.failure.as_ref()?.ended));
        Some(failures.min_by_key(|ended| ended.at)?.code)
    }

    /// Returns the program's record for the judge, as if it were running and correct.
    pub(crate) fn record(&self, at: Duration) -> Record {
        let role = match self.spec.restart_after {
            Some(_) => judge::Role::Restartable,
            None => judge::Role::Program,
        };
        let (node, name) = (self.spec.node, self.spec.name.clone());
        Record {
            node,
            name,
            at,
            role,
            ..Record::default()
        }
    }

    /// Names the program for a message, as in `node 2: daemon`.
    pub(crate) fn title(&self) -> String {
        format!("node {}: {}", self.spec.node, self.spec.name)
    }
}

#[cfg(test)]
impl Program {
    /// Returns a program that has exited with this status after these seconds of virtual time.
    pub(crate) fn exited(role: Role, code: i32, seconds: u64) -> Self {
        let mut program = Self::new(Spec::foreground(NodeId(1), vec!["daemon".into()]));
        let ended = Ended {
            code,
            at: Duration::from_secs(seconds),
            ..Ended::default()
        };
        program.spec.role = role;
        program.life.ended = Some(ended);
        program.failure = Failed::of_status(&program, ended);
        program
    }
}
