//! Keeps a file open while a thread waits for it, even if another thread closes its descriptor.
//!
//! A call that blocks in the kernel holds a reference to its file, so closing the descriptor does
//! not affect the call. This library waits in the kernel's place, and has only the descriptor's
//! number. So each thread lists the descriptors for which it waits, and a thread that closes a
//! listed descriptor first makes a duplicate for each waiter.
//!
//! For example, thread A waits to read from descriptor 5, and thread B closes 5. B first duplicates
//! 5 to 961, and notes that in A's list. A continues with 961, and closes it when its wait ends.

use std::ffi::c_void;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::SeqCst};

use libc::c_int;

use crate::descriptors::private::copy_high;
use crate::scheduling::connection::ThreadSlot;
use crate::scheduling::poller::{Descriptors, MAX_FDS};
use crate::support::cleanup::with_cleanup;
use crate::support::fd::close;

/// The program's descriptors for which one thread is waiting. They form a stack, because a signal
/// handler may wait during another wait.
pub(crate) struct AwaitedFds {
    count: AtomicUsize,
    /// One entry for each awaited descriptor: the program's number in the lower 32 bits, and in the
    /// upper 32 bits the duplicate that replaces it once it is closed, or 0.
    entries: [AtomicU64; MAX_FDS + 8],
}

/// Extracts the program's descriptor from an entry of [`AwaitedFds`].
const FD_MASK: u64 = u32::MAX as u64;

/// Returns the duplicate in an entry of [`AwaitedFds`], if one was made.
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

    /// Forgets all awaited descriptors but the first `count`, because their wait has ended, and
    /// closes their duplicates.
    pub(crate) fn truncate(&self, count: usize) {
        // As an entry, `FD_MASK` means descriptor -1 and no duplicate.
        let removed = self.used().iter().skip(count);
        removed
            .filter_map(|entry| copy_in(entry.swap(FD_MASK, SeqCst)))
            .for_each(close);
        self.count.fetch_min(count, SeqCst);
    }

    /// Returns the duplicates that keep this thread's awaited files open.
    pub(crate) fn copies(&self) -> impl Iterator<Item = c_int> {
        self.used()
            .iter()
            .filter_map(|entry| copy_in(entry.load(SeqCst)))
    }

    /// Duplicates each awaited descriptor for which `is_closing` is true, so that the wait can
    /// continue on the duplicate. Returns whether any descriptor was duplicated.
    pub(crate) fn duplicate(&self, is_closing: impl Fn(c_int) -> bool) -> bool {
        let mut has_copied = false;
        for entry in self.used() {
            let old = entry.load(SeqCst);
            let fd = copy_in(old).unwrap_or(old as c_int);
            if let Some(copy) = is_closing(fd).then(|| copy_high(fd)).flatten() {
                let new = (copy as u64) << 32 | old & FD_MASK;
                // The waiter may have finished meanwhile, and then needs no duplicate.
                match entry.compare_exchange(old, new, SeqCst, SeqCst) {
                    Ok(_) => has_copied = true,
                    Err(_) => close(copy),
                }
            }
        }
        has_copied
    }
}

/// Makes the calling thread's wait use the program's descriptor numbers again, and closes the
/// duplicates. This imitates the kernel, which looks the numbers up again when it restarts a call
/// after a signal handler.
pub(crate) fn restart() {
    let entries = ThreadSlot::own()
        .into_iter()
        .flat_map(|slot| slot.awaited.used());
    entries
        .filter_map(|entry| copy_in(entry.fetch_and(FD_MASK, SeqCst)))
        .for_each(close);
}

/// Calls `act`, and meanwhile keeps the files of the descriptors in `all` open, even if another
/// thread closes those descriptors.
pub(crate) fn holding_all<R>(all: Descriptors<'_>, act: impl FnOnce() -> R) -> R {
    extern "C-unwind" fn release(count: *mut c_void) {
        ThreadSlot::own().inspect(|slot| slot.awaited.truncate(count.addr()));
    }
    let Some(ThreadSlot { awaited, .. }) = ThreadSlot::own() else {
        return act();
    };
    // The handler's pointer argument carries a number: the length to which it cuts the list back.
    let count_before = std::ptr::without_provenance_mut(awaited.used().len());
    with_cleanup(release, count_before, || {
        all(&mut |fd, _| awaited.push(fd));
        act()
    })
}

/// Calls `act`, and meanwhile keeps the file of `fd` open. `act` gets a function that returns a
/// currently valid descriptor of the file.
pub(crate) fn holding<R>(fd: c_int, act: impl FnOnce(&dyn Fn() -> c_int) -> R) -> R {
    // This is the next free entry, into which `holding_all` will put `fd`.
    let entry =
        ThreadSlot::own().and_then(|slot| slot.awaited.entries.get(slot.awaited.used().len()));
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
