//! One program on one node, through all its starts.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::time::{Duration, SystemTime};

use nix::sys::signal::Signal;
use quorate_real::Child;
use quorate_scenario::NodeId;
use quorate_scenario::{Check, Failure, ProgramEnd};

use super::Backtrace;
use super::core_file::CoreFile;
use super::processes::continue_descendants;
use super::sanitizers::Report;
use super::stopping::Timestamp;
use crate::node_environments::Role;

/// What is to run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Spec {
    pub(crate) node: NodeId,
    pub(crate) name: String,
    /// The program and its arguments.
    pub words: Vec<OsString>,
    pub(crate) role: Role,
    pub(crate) restart_after: Option<Duration>,
    pub(crate) stop_timeout: Option<Duration>,
    pub(crate) is_client: bool,
}

impl Spec {
    /// A program of the command line.
    pub fn foreground(node: NodeId, words: Vec<OsString>) -> Self {
        let name = words.first().map(|word| word.to_string_lossy());
        Self {
            node,
            name: name.unwrap_or_default().into_owned(),
            words,
            role: Role::Foreground,
            restart_after: None,
            stop_timeout: None,
            is_client: false,
        }
    }
}

#[derive(Debug)]
pub(crate) struct Program {
    pub(crate) spec: Spec,
    /// Its `quorate launch`, while it runs.
    pub(super) child: Option<Child>,
    pub(super) starts: u64,
    /// What has happened since the last start.
    pub(super) life: Life,
    pub(super) has_ever_connected: bool,
    pub(super) restart_at: Option<Duration>,
    /// The first of its ends that fails the run.
    pub(crate) failure: Option<Ended>,
    /// The last line that it had printed then.
    pub(crate) last_line: String,
    /// That of the failure, if that is a crash.
    pub(crate) core_file: Option<CoreFile>,
    pub(crate) backtrace: Backtrace,
    /// The report of a sanitizer, if that is the failure.
    pub(crate) report: Option<Report>,
    /// When it has printed the report. That of a child does not end it.
    pub(super) reported_at: Option<Duration>,
    /// The number of its last ends that have all failed.
    pub(super) failures_in_a_row: u32,
    /// Its first end, unless that came with the end of the run.
    pub(super) first_end: Option<Ended>,
}

/// A program from one start to its end.
#[derive(Debug, Default)]
pub(super) struct Life {
    /// The processes that have connected to corosync.
    pub(super) connected: BTreeSet<u32>,
    /// The processes that have received SIGTERM at the end of the run.
    pub(super) terminated: BTreeSet<u32>,
    /// When the first of those processes has received SIGTERM.
    pub(super) stopping_since: Option<Timestamp>,
    /// Whether the run has killed the program because its time to stop was over.
    pub(super) has_outlasted_stop: bool,
    pub(super) began_at: Duration,
    /// The same by the wall clock.
    pub(super) launched: Option<SystemTime>,
    pub(super) began_without_corosync: bool,
    /// Whether a step has stopped it.
    pub(super) is_stopped: bool,
    /// The signal by which a step has told it to end.
    pub(super) told: Option<Signal>,
    pub(super) ended: Option<Ended>,
}

/// The end of a program.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Ended {
    /// The exit status, as a shell shows it.
    pub(crate) code: i32,
    /// The virtual time.
    pub(crate) at: Duration,
    /// The number of steps that had run.
    pub(crate) steps: usize,
}

impl Ended {
    /// The signal that has ended it.
    pub(crate) fn signal(self) -> Option<Signal> {
        Signal::try_from(self.code - 128).ok()
    }

    /// `ended with 139 (SIGSEGV)`
    pub(crate) fn describe(self) -> ProgramEnd {
        ProgramEnd::Status(self.code, self.signal().map(|signal| signal.to_string()))
    }
}

impl Program {
    pub(super) fn new(spec: Spec) -> Self {
        Self {
            spec,
            child: None,
            starts: 0,
            life: Life::default(),
            has_ever_connected: false,
            restart_at: None,
            failure: None,
            last_line: String::new(),
            core_file: None,
            backtrace: Backtrace::default(),
            report: None,
            reported_at: None,
            failures_in_a_row: 0,
            first_end: None,
        }
    }

    /// Its `quorate launch`, which has all its processes as descendants.
    pub(crate) fn process(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    /// Continues it if a step has stopped it.
    pub(super) fn resume(&mut self) {
        if std::mem::take(&mut self.life.is_stopped) {
            self.process().into_iter().for_each(continue_descendants);
        }
    }

    /// Its processes that have connected to corosync since its last start.
    pub(crate) fn connected(&self) -> &BTreeSet<u32> {
        &self.life.connected
    }

    /// Whether a step has stopped it.
    pub(crate) fn is_stopped(&self) -> bool {
        self.life.is_stopped
    }

    /// Its last end, unless it runs again.
    pub(crate) fn ended(&self) -> Option<Ended> {
        self.life.ended
    }

    /// Whether a step has ended it.
    pub(crate) fn was_ended_by_step(&self) -> bool {
        let (Some(ended), Some(told)) = (self.life.ended, self.life.told) else {
            return false;
        };
        ended.signal().is_none_or(|signal| signal == told) || told == Signal::SIGKILL
    }

    /// Whether the last effect of a step is still to come.
    pub(crate) fn awaits_restart_after_step(&self) -> bool {
        self.restart_at.is_some() && self.was_ended_by_step()
    }

    /// `node 2: daemon`
    pub(crate) fn title(&self) -> String {
        format!("node {}: {}", self.spec.node, self.spec.name)
    }

    /// The line of a report that says whether it has failed in this way. `now` is the end of the run.
    pub(crate) fn check(&self, failure: Option<Ended>, now: Duration) -> Check {
        let at = failure.or(self.ended()).map_or(now, |ended| ended.at);
        let end = failure.map(|ended| self.describe(ended));
        let failure = end.as_ref().map(|end| format!("it {end}"));
        let name = self.spec.name.clone();
        Check {
            cause: end.map(|end| Failure::Program { name, end }),
            ..Check::new(format!("{}: exits successfully", self.title()), at, failure)
        }
    }

    /// How it has failed.
    pub(crate) fn describe(&self, failure: Ended) -> ProgramEnd {
        match &self.report {
            Some(report) => ProgramEnd::Sanitizer(report.summary.clone()),
            None => failure.describe(),
        }
    }
}
