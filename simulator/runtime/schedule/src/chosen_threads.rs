//! Detects whether selected threads of a process are blocked, for a process whose other threads may
//! keep running while virtual time advances. For example, in the process of a test that contains
//! its own cluster, time waits only for libncssdk's threads and the threads inside its calls.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use crate::process;
use crate::thread_state::{BlockingCall, Thread, ThreadState};

/// The selected threads of a process, whose `/proc` files stay open between calls.
#[derive(Debug, Default)]
pub struct ChosenThreads(BTreeMap<u32, Thread>);

impl ChosenThreads {
    /// Returns whether there was a moment at which all `chosen` threads of a process were blocked.
    pub fn examine(&mut self, process: u32, chosen: &[u32]) -> bool {
        self.0.retain(|id, _| chosen.contains(id));
        for &id in chosen {
            if let Entry::Vacant(entry) = self.0.entry(id) {
                // A thread that has just exited may have woken another thread first.
                let Ok(thread) = Thread::open(process, id) else {
                    return false;
                };
                entry.insert(thread);
            }
        }
        // The first pass records how long each thread has run. The second pass confirms that no
        // thread has run since.
        self.0
            .values_mut()
            .all(|thread| thread.examine(false) != ThreadState::Running)
            && self
                .0
                .values_mut()
                .all(|thread| thread.examine(false) == ThreadState::Blocked)
    }
}

/// Returns whether a thread of a process runs, or may be in a system call with a timeout.
pub fn goes_on_by_itself(process: u32) -> bool {
    let ids = process::threads(process).into_iter();
    let mut threads = ids.filter_map(|id| Thread::open(process, id).ok());
    threads.any(|mut thread| {
        thread.examine(false) == ThreadState::Running
            || matches!(
                thread.call(),
                BlockingCall::Timed(_) | BlockingCall::Hidden { may_be_timed: true }
            )
    })
}

/// Reads `/proc/PID/task/TID/<file>` for each thread of a process, and returns the texts by thread
/// id.
pub fn read_of_threads(process: u32, file: &str) -> BTreeMap<u32, String> {
    let threads = process::threads(process).into_iter();
    threads
        .filter_map(|id| Some((id, process::read(process, id, file)?)))
        .collect()
}
