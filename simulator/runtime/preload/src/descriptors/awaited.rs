//! The program's descriptors for which a thread waits.
//!
//! A call that blocks in the kernel keeps its file open, even if another thread closes the descriptor. This library waits in
//! the kernel's place, so the thread that closes the descriptor first makes a copy for each waiter.

use std::ffi::c_void;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::SeqCst};

use libc::c_int;

use crate::descriptors::private::copy_high;
use crate::scheduling::connection::ThreadSlot;
use crate::scheduling::poller::{Descriptors, MAX_FDS};
use crate::support::fd::close;
use crate::support::cleanup::with_cleanup;

/// The descriptors of one thread. They form a stack, because a signal handler may wait during another wait.
pub(crate) struct AwaitedFds {
    count: AtomicUsize,
    /// The program's number in the lower half. The upper half has the copy, or 0.
    entries: [AtomicU64; MAX_FDS + 8],
}

const FD_MASK: u64 = u32::MAX as u64;

fn copy_in(entry: u64) -> Option<c_int> {
    (entry > FD_MASK).then_some((entry >> 32) as c_int)
}

impl AwaitedFds {
    pub(crate) const fn new() -> Self {
        Self {
            count: AtomicUsize::new(0),
            entries: [const { AtomicU64::new(0) }; MAX_FDS + 8],
        }
    }

    fn used(&self) -> &[AtomicU64] {
        self.entries
            .get(..self.count.load(SeqCst))
            .unwrap_or_default()
    }

    fn push(&self, fd: c_int) {
        if let Some(entry) = self.entries.get(self.count.load(SeqCst)) {
            self.count.fetch_add(1, SeqCst);
            entry.store(u64::from(fd as u32), SeqCst);
        }
    }

    /// Keeps only the first entries.
    pub(crate) fn truncate(&self, count: usize) {
        let removed = self.used().iter().skip(count);
        removed
            .filter_map(|entry| copy_in(entry.swap(FD_MASK, SeqCst)))
            .for_each(close);
        self.count.fetch_min(count, SeqCst);
    }

    pub(crate) fn copies(&self) -> impl Iterator<Item = c_int> {
        self.used()
            .iter()
            .filter_map(|entry| copy_in(entry.load(SeqCst)))
    }

    /// Copies each file whose present descriptor `is_closing`. Returns whether there was one.
    pub(crate) fn duplicate(&self, is_closing: impl Fn(c_int) -> bool) -> bool {
        let mut has_copied = false;
        for entry in self.used() {
            let old = entry.load(SeqCst);
            let fd = copy_in(old).unwrap_or(old as c_int);
            if let Some(copy) = is_closing(fd).then(|| copy_high(fd)).flatten() {
                let new = (copy as u64) << 32 | old & FD_MASK;
                match entry.compare_exchange(old, new, SeqCst, SeqCst) {
                    Ok(_) => has_copied = true,
                    Err(_) => close(copy),
                }
            }
        }
        has_copied
    }
}

/// Returns to the program's numbers, as the kernel does when it restarts a call after a signal handler.
pub(crate) fn restart() {
    let entries = ThreadSlot::own().into_iter().flat_map(|slot| slot.awaited.used());
    entries
        .filter_map(|entry| copy_in(entry.fetch_and(FD_MASK, SeqCst)))
        .for_each(close);
}

/// Calls `act`, during which other threads cannot close the files of these descriptors.
pub(crate) fn holding_all<R>(all: Descriptors<'_>, act: impl FnOnce() -> R) -> R {
    extern "C-unwind" fn release(count: *mut c_void) {
        ThreadSlot::own().inspect(|slot| slot.awaited.truncate(count.addr()));
    }
    let Some(ThreadSlot { awaited, .. }) = ThreadSlot::own() else {
        return act();
    };
    let count_before = std::ptr::without_provenance_mut(awaited.used().len());
    with_cleanup(release, count_before, || {
        all(&mut |fd, _| awaited.push(fd));
        act()
    })
}

/// The same for one descriptor. `act` gets a function that returns the present descriptor of its file.
pub(crate) fn holding<R>(fd: c_int, act: impl FnOnce(&dyn Fn() -> c_int) -> R) -> R {
    let entry = ThreadSlot::own().and_then(|slot| slot.awaited.entries.get(slot.awaited.used().len()));
    let present = || {
        entry
            .and_then(|entry| copy_in(entry.load(SeqCst)))
            .unwrap_or(fd)
    };
    let only: Descriptors<'_> = &|each| {
        each(fd, 0);
        true
    };
    holding_all(only, || act(&present))
}
