//! Examines some threads of a process whose other threads time does not wait for.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use crate::process;
use crate::thread_state::{State, Thread};

/// The threads that were chosen at the last examination.
#[derive(Debug, Default)]
pub struct ChosenThreads(BTreeMap<u32, Thread>);

impl ChosenThreads {
    /// Examines these threads of a process, and returns whether there was a moment at which all of them were blocked.
    pub fn examine(&mut self, process: u32, chosen: &[u32]) -> bool {
        self.0.retain(|id, _| chosen.contains(id));
        for &id in chosen {
            if let Entry::Vacant(entry) = self.0.entry(id) {
                // A thread that has just exited may have woken another thread before.
                let Ok(thread) = Thread::open(process, id) else {
                    return false;
                };
                entry.insert(thread);
            }
        }
        // The first round notes how long each thread has run, and the second shows that none has run since.
        self.0
            .values_mut()
            .all(|thread| thread.examine(false) != State::Running)
            && self
                .0
                .values_mut()
                .all(|thread| thread.examine(false) == State::Blocked)
    }
}

/// The id of each thread of a process, with the text of the thread's `file` in `/proc`.
pub fn read_of_threads(process: u32, file: &str) -> BTreeMap<u32, String> {
    let threads = process::threads(process).into_iter();
    threads
        .filter_map(|id| Some((id, process::read(process, id, file)?)))
        .collect()
}
