//! What a session remembers between its calls: its group, and the unfinished messages.
//!
//! A [`Cpg`] contains this state. libcpg keeps the state beside its connection, because it makes a
//! new `Cpg` each time that it resumes a call after a wait.

use super::{Cpg, CpgFinalizing, CpgFragments, CpgJoining, validate_group};
use crate::Error;
use crate::session::Link;
use quorate_ipc::process;
use quorate_proto::cpg::GroupName;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, PoisonError};

/// The state of a cpg session. The methods never abort for lack of memory.
#[derive(Debug, Default)]
pub struct CpgState {
    /// The unfinished messages. The mutex is held while an event is taken, so that concurrent
    /// threads store the fragments in order.
    pub fragments: ForkSafeMutex<CpgFragments>,
    /// The group that was joined last.
    group: ForkSafeMutex<Option<GroupName>>,
}

impl CpgState {
    /// Joins `group` by [`Cpg::try_join`], and remembers the group's name for leaving it.
    ///
    /// # Errors
    ///
    /// As [`Cpg::join`].
    pub fn join(
        &self,
        cpg: &Cpg<impl Link>,
        progress: &CpgJoining,
        group: &[u8],
        flags: u32,
    ) -> Result<(), Error> {
        self.with_group(|left| cpg.try_join(progress, group, flags, left.unwrap_or_default()))?;
        let name = GroupName::new(group);
        self.group.with(|joined| *joined = Some(name));
        Ok(())
    }

    /// Leaves the group that the session has joined. The name `given` is validated, but sent only
    /// if no joined group is known. The reason is that corosync accepts a request with a wrong
    /// name, and then keeps the member for ever.
    ///
    /// # Errors
    ///
    /// As [`Cpg::leave`].
    pub fn leave(&self, cpg: &Cpg<impl Link>, given: &[u8]) -> Result<(), Error> {
        let given = validate_group(given)?;
        self.with_group(|joined| cpg.try_leave(joined.unwrap_or(given)))
    }

    /// Ends the session by [`Cpg::try_finalize`], and supplies the name of the joined group, which
    /// a forked child must leave explicitly.
    ///
    /// # Errors
    ///
    /// As [`Cpg::finalize`].
    pub fn finalize(&self, cpg: &Cpg<impl Link>, progress: &CpgFinalizing) -> Result<(), Error> {
        self.with_group(|joined| cpg.try_finalize(progress, joined.unwrap_or_default()))
    }

    fn with_group<T>(&self, request: impl FnOnce(Option<&[u8]>) -> T) -> T {
        // Copy the name, so that the mutex is not held while the request waits.
        let group = self.group.with(|group| *group);
        request(group.as_ref().and_then(GroupName::get))
    }
}

/// A mutex that does not block a forked child if a thread of the parent held it during the fork.
#[derive(Debug, Default)]
pub struct ForkSafeMutex<T> {
    mutex: Mutex<T>,
    /// The [`process::generation`] (the depth in the tree of forks) of the process that has used
    /// the mutex last, or 0 before its first use.
    generation: AtomicU32,
}

impl<T: Default> ForkSafeMutex<T> {
    /// Runs `act` with the mutex locked. In a forked child, `act` gets a default value if the mutex
    /// has been locked ever since the fork, because its holder is a thread that the child lacks.
    pub fn with<R>(&self, act: impl FnOnce(&mut T) -> R) -> R {
        let generation = process::generation();
        let mut guard = if [0, generation].contains(&self.generation.load(Ordering::Relaxed)) {
            // The mutex is unused (0), or was last used by this process, so any holder is one of
            // its threads.
            self.generation.store(generation, Ordering::Relaxed);
            self.mutex.lock().unwrap_or_else(PoisonError::into_inner)
        } else if let Ok(guard) = self.mutex.try_lock() {
            // This is the first use since a fork. Waiting is safe only once the mutex was seen free.
            self.generation.store(generation, Ordering::Relaxed);
            guard
        } else {
            return act(&mut T::default());
        };
        act(&mut guard)
    }
}
