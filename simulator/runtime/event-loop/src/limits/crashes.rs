//! Collects the crashes of processes whose exit status Quorate does not get, such as workers and
//! the daemons that a test's programs have forked. The [judge](crate::judge) takes them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_scenario::NodeId;

/// A process that has received a signal which indicates a crash, such as SIGSEGV.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Death {
    pub(crate) node: NodeId,
    /// The id of the process that has received the signal. In a record of a signal that was sent on
    /// purpose, 0 means any process of the node, as after a kill(2) of a process group.
    pub(crate) process: i32,
    pub(crate) signal: i32,
}

#[derive(Debug)]
pub(crate) struct Crash {
    pub(crate) at: Duration,
    pub(crate) name: String,
    /// Whether the process had daemonized, so that no parent has got its status.
    pub(crate) is_of_daemon: bool,
}

/// The crashes that the preload library has reported, and the signals that only look like crashes,
/// such as a SIGABRT that another process has sent on purpose.
#[derive(Debug, Default)]
pub(crate) struct Crashes {
    deaths: BTreeMap<Death, Crash>,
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
        self.deaths.entry(death).or_insert(Crash {
            at,
            name: name.to_owned(),
            is_of_daemon: false,
        });
    }

    /// Records that a process was sent this signal on purpose, so that its death is no crash.
    pub(super) fn excuse(&mut self, death: Death) {
        self.sent.insert(death);
    }

    /// Drops the recorded crashes of all processes on `node` that have died of `signal`. Call this
    /// when a program exits with 128 plus that signal, as a shell does after its child has crashed.
    /// That exit is reported already, so the crash would otherwise be reported twice.
    pub(crate) fn forget(&mut self, node: NodeId, signal: i32) {
        self.deaths.retain(|death, crash| {
            crash.is_of_daemon || death.node != node || death.signal != signal
        });
    }

    /// Marks the new crashes of processes that have daemonized. `is_daemon` gets each crash whose
    /// status no parent has collected, with the id of the parent.
    pub(crate) fn mark_daemons(&mut self, is_daemon: impl Fn(Death, u32) -> bool) {
        for (death, parent) in std::mem::take(&mut self.unawaited) {
            if let Some(crash) = self.deaths.get_mut(&death) {
                crash.is_of_daemon = is_daemon(death, parent);
            }
        }
    }

    /// Returns the crashes, without the deaths by signals that were sent on purpose.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Death, &Crash)> {
        self.deaths.iter().filter(|(death, _)| {
            // A signal may have been sent to this process, or to its whole group (the id 0).
            let of_group = Death {
                process: 0,
                ..**death
            };
            !self.sent.contains(death) && !self.sent.contains(&of_group)
        })
    }
}
