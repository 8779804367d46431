//! A condition variable whose wait a thread can leave by exit, cancellation or `longjmp`.

use std::ptr;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

// The libc crate declares `syscall` as a function that never unwinds, but a signal handler or a
// cancellation may unwind out of the call.
unsafe extern "C-unwind" {
    fn syscall(number: libc::c_long, ...) -> libc::c_long;
}

/// A futex that counts the changes of some lock-protected state, so that threads can wait for the
/// next change.
///
/// A thread reads [`Self::count`] while it holds the lock, releases the lock and waits until the
/// count differs. The thread misses no change, and holds nothing during the wait.
#[derive(Debug, Default)]
pub struct Notifier(AtomicU32);

impl Notifier {
    pub const fn new() -> Self {
        Self(AtomicU32::new(0))
    }

    /// Returns the number of calls of `notify`, which wraps around. Pass it to `wait`, to wait for
    /// the next call.
    pub fn count(&self) -> u32 {
        self.0.load(Ordering::Relaxed)
    }

    /// Counts a change and wakes all waiters. The caller holds the lock that protects the changed
    /// state.
    pub fn notify(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
        let operation = libc::FUTEX_WAKE | libc::FUTEX_PRIVATE_FLAG;
        // SAFETY: the word outlives the call, and waking reads nothing.
        unsafe { syscall(libc::SYS_futex, self.0.as_ptr(), operation, i32::MAX) };
    }

    /// Blocks until `notify` is called, at most for `limit`. `seen` is an earlier result of
    /// `count`: if `notify` was called since then, the function returns at once. Can return early.
    #[inline]
    pub fn wait(&self, seen: u32, limit: Option<Duration>) {
        let limit = limit.map(|limit| libc::timespec {
            tv_sec: libc::time_t::try_from(limit.as_secs()).unwrap_or(libc::time_t::MAX),
            tv_nsec: limit.subsec_nanos().into(),
        });
        let limit = limit.as_ref().map_or(ptr::null(), ptr::from_ref);
        let operation = libc::FUTEX_WAIT | libc::FUTEX_PRIVATE_FLAG;
        // SAFETY: the word outlives the call. So does `limit`, unless it is NULL for no timeout.
        unsafe { syscall(libc::SYS_futex, self.0.as_ptr(), operation, seen, limit) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Instant;

    #[test]
    fn wait_ends_with_a_change_or_the_limit() {
        let notifier = Notifier::new();
        let seen = notifier.count();
        let limit = Duration::from_millis(20);
        let start = Instant::now();
        while start.elapsed() < limit {
            notifier.wait(seen, Some(limit));
        }
        std::thread::scope(|scope| {
            scope.spawn(|| notifier.notify());
            while notifier.count() == seen {
                notifier.wait(seen, None);
            }
        });
        notifier.wait(seen, None);
    }
}
