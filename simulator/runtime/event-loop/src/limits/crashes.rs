//! Collects the crashes of processes whose exit status Quorate does not get.
//!
//! If a program's worker process crashes while the program continues, the run warns. If a daemon
//! crashes that a test's program has forked, the crash [fails the test](crate::judge).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_scenario::{Check, NodeId};

/// A process that has received a signal which indicates a crash, such as SIGSEGV.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Death {
    pub(crate) node: NodeId,
    /// The id of the process that has received the signal. In a record of a signal that was sent on
    /// purpose, 0 means any process of the node, as after a kill(2) of a process group.
    pub(crate) process: i32,
    pub(crate) signal: i32,
}

/// The crashes that the preload library has reported, and the signals that only look like crashes,
/// such as a SIGABRT that another process has sent on purpose.
#[derive(Debug, Default)]
pub(crate) struct Crashes {
    /// The crashes, each with its virtual time and the name of the process.
    deaths: BTreeMap<Death, (Duration, String)>,
    /// The new crashes of processes whose parent has not collected their exit status, each with the
    /// parent's process id. Such a process may be a daemon that has lost its parent.
    unawaited: BTreeMap<Death, u32>,
    /// The processes that another process has sent a signal such as SIGABRT on purpose, with that
    /// signal. Dying of it is no crash.
    sent: BTreeSet<Death>,
}

impl Crashes {
    /// Records the crash of the process called `name`. `parent` is the id of its parent, or 0 if
    /// the parent itself has reported the crash, which means that the parent has waited for the
    /// process.
    pub(super) fn add(&mut self, death: Death, name: &str, parent: u32, at: Duration) {
        if parent == 0 {
            self.unawaited.remove(&death);
        } else {
            self.unawaited.insert(death, parent);
        }
        let name = if name.is_empty() {
            "a child process"
        } else {
            name
        };
        self.deaths.entry(death).or_insert((at, name.to_owned()));
    }

    /// Records that a process was sent this signal on purpose, so that its death is no crash.
    pub(super) fn excuse(&mut self, death: Death) {
        self.sent.insert(death);
    }

    /// Drops the recorded crashes of all processes on `node` that have died of `signal`. Call this
    /// when a program exits with 128 plus that signal, as a shell does after its child has crashed.
    /// That exit is reported already, so the crash would otherwise be reported twice.
    pub(super) fn forget(&mut self, node: NodeId, signal: i32) {
        self.deaths
            .retain(|death, _| death.node != node || death.signal != signal);
    }

    /// Removes and returns the new crashes of processes that have daemonized, each with a message
    /// for the user. Only crashes whose exit status no parent has collected are considered. The
    /// filter `counts` gets each with the id of the parent, and says whether the process is a
    /// daemon.
    pub(crate) fn take_daemon_crashes(
        &mut self,
        counts: impl Fn(Death, u32) -> bool,
    ) -> Vec<(Death, String)> {
        let unawaited = std::mem::take(&mut self.unawaited).into_iter();
        let daemons = unawaited.filter(|(death, parent)| counts(*death, *parent));
        Vec::from_iter(daemons.filter_map(|(death, _)| {
            let (at, name) = self.deaths.remove(&death)?;
            let signal = Signal::try_from(death.signal).ok()?;
            let node = death.node;
            Some((
                death,
                format!("node {node}: {name} was killed by {signal} at {at:?}"),
            ))
        }))
    }

    /// Returns a warning about the first process that has crashed while its program continued, if
    /// there was one. Signals that were sent on purpose do not count.
    pub(super) fn check(&self) -> Option<Check> {
        // A signal may have been sent to this process, or to its whole group (the id 0).
        let is_sent = |death: Death| {
            self.sent.contains(&death)
                || self.sent.contains(&Death {
                    process: 0,
                    ..death
                })
        };
        let crashes = self.deaths.iter().filter(|(death, _)| !is_sent(**death));
        let (Death { node, signal, .. }, &(at, ref name)) =
            crashes.min_by_key(|(_, (at, _))| *at)?;
        let signal = Signal::try_from(*signal).ok()?;
        Some(Check::limit(
            format!("a worker's crash with {signal}"),
            at,
            format!("{name} on node {node}, at {at:?}"),
            "a process has crashed while its program continued; fix the crash, or let the parent fail, \
             or add `allow = [\"worker-crash\"]` to `[expect]`",
        ))
    }
}
