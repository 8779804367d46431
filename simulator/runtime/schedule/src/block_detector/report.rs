//! Describes the state of the programs' threads for the user, and warns if the kernel hides their
//! system calls.

use super::{BlockDetector, SPINNING_LIMIT, WatchedThread};
use crate::ids::ThreadId;
use crate::process;
use crate::waits::Waits;

const CALLS_ARE_HIDDEN: &str = "the kernel hides the system calls of the programs, as with Yama's ptrace_scope or gVisor: a timeout in a \
    call that libquorate_preload.so does not know is not seen, and virtual time passes it";

impl BlockDetector {
    /// Describes the running thread that keeps virtual time from advancing. Returns `None` if there
    /// is none, or if it has been running for no more than `SPINNING_LIMIT` of real time.
    pub(crate) fn holder(&self) -> Option<String> {
        let (id, thread) = self.running_thread()?;
        (self.computing.get(&id)?.real.elapsed() > SPINNING_LIMIT)
            .then(|| describe(id, &thread.describe()))
    }

    /// Returns whether the thread that keeps virtual time from advancing is computing, or waiting
    /// for a CPU or a disk.
    pub(crate) fn has_working_thread(&self) -> bool {
        self.running_thread()
            .is_some_and(|(_, thread)| matches!(thread.state(), Some('R' | 'D')))
    }

    /// Returns a line for each thread of the programs, saying what the thread is doing.
    pub(crate) fn describe(&self, waits: Option<&Waits>) -> Vec<String> {
        // Leave out zombies, the simulator's own helpers and other users' processes.
        let programs = self
            .processes
            .iter()
            .filter(|(id, _)| process::executable(**id).is_some());
        let threads =
            programs.flat_map(|(&process, found)| found.ids(process).zip(found.threads.values()));
        let state = |id, watched: &WatchedThread| {
            waits
                .and_then(|all| all.describe(id))
                .unwrap_or_else(|| watched.thread.describe())
        };
        threads
            .map(|(id, watched)| describe(id, &state(id, watched)))
            .collect()
    }

    /// Takes the one-time warning that the kernel hides the programs' system calls.
    pub(crate) fn take_warning(&mut self) -> Option<&'static str> {
        // `replace` marks the warning as given, and runs only if there is something to warn of.
        (self.hides_calls && !std::mem::replace(&mut self.has_warned, true))
            .then_some(CALLS_ARE_HIDDEN)
    }
}

/// Formats a thread's state, as in `node 1: NAME (pid 7), thread 8 (NAME), is running`.
fn describe(ThreadId { process, thread }: ThreadId, state: &str) -> String {
    let name = process::read(process, thread, "comm").unwrap_or_default();
    format!(
        "{} (pid {process}), thread {thread} ({}), {state}",
        process::title(process),
        name.trim_end()
    )
}
