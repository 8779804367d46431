//! [Watches](quorate_preload_protocol::waits::WaitKind::Watches) file descriptors on behalf of
//! waiting threads.
//!
//! In a seeded run, the simulation rather than the kernel wakes the threads, so it must learn whom
//! each turn has woken. Checking every waiting thread would be slow. So each thread passes the
//! simulation an epoll instance that contains its descriptors, tagged with the sequence number of
//! its wait. One poll then shows which waits can end.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::{AsFd, OwnedFd};

use rustix::event::epoll::{self, CreateFlags, Event, EventData, EventFlags};
use rustix::io::Errno;

use crate::ids::WaitId;

#[derive(Debug)]
pub(crate) struct Descriptors {
    /// An epoll instance that contains all `pollers`, and so shows which threads have a ready
    /// descriptor. It is polled separately from the event loop's epoll instance, because the kernel
    /// limits how deeply they nest.
    all: OwnedFd,
    /// The epoll instance of each thread, by the thread's connection to the virtual clock.
    pollers: BTreeMap<WaitId, OwnedFd>,
}

/// A thread's wait that can end, because one of its descriptors has become ready.
pub(crate) struct ReadyWait {
    pub(crate) id: WaitId,
    /// The sequence number of the wait. Each thread numbers the waits that it announces.
    pub(crate) number: u64,
}

impl Descriptors {
    pub(crate) fn new() -> io::Result<Self> {
        Ok(Self {
            all: epoll::create(CreateFlags::CLOEXEC)?,
            pollers: BTreeMap::new(),
        })
    }

    pub(crate) fn add(&mut self, id: WaitId, poller: OwnedFd) -> io::Result<()> {
        self.remove(id);
        watch(&self.all, &poller, id)?;
        self.pollers.insert(id, poller);
        Ok(())
    }

    pub(crate) fn remove(&mut self, id: WaitId) {
        // Closing the descriptor would not remove it from epoll while the thread still has a copy.
        if let Some(poller) = self.pollers.remove(&id) {
            let _ = epoll::delete(&self.all, poller);
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.pollers.is_empty()
    }

    pub(crate) fn take_ready(&self) -> Vec<ReadyWait> {
        let mut ready = Vec::new();
        // Find the threads with an event, and then read the events of each. A full batch means that
        // more events may follow.
        while !self.is_empty() {
            let threads = pending(&self.all).unwrap_or_default();
            for (id, poller) in threads
                .iter()
                .filter_map(|id| self.pollers.get_key_value(id))
            {
                loop {
                    let numbers = pending(poller).unwrap_or_default();
                    ready.extend(numbers.iter().map(|&number| ReadyWait { id: *id, number }));
                    if numbers.len() < BATCH {
                        break;
                    }
                }
            }
            if threads.len() < BATCH {
                break;
            }
        }
        ready
    }
}

/// Adds a descriptor to an epoll instance, so that [`pending`] returns `data` while the descriptor
/// is readable.
pub(crate) fn watch(poller: &OwnedFd, fd: impl AsFd, data: u64) -> Result<(), Errno> {
    epoll::add(poller, fd, EventData::new_u64(data), EventFlags::IN)
}

/// The maximum number of events fetched by one `epoll_wait`.
const BATCH: usize = 64;

/// Polls an epoll instance without blocking, and returns the user data of up to [`BATCH`] events.
pub(crate) fn pending(poller: &OwnedFd) -> Result<Vec<u64>, Errno> {
    let mut events = [Event {
        flags: EventFlags::empty(),
        data: EventData::new_u64(0),
    }; BATCH];
    let at_once = rustix::event::Timespec::default();
    let count = rustix::io::retry_on_intr(|| epoll::wait(poller, &mut events[..], Some(&at_once)))?;
    Ok(events[..count]
        .iter()
        .map(|event| event.data.u64())
        .collect())
}
