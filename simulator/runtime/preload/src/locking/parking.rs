//! Waits for an address in memory, as futexes do in the kernel.
//!
//! A thread cannot wait for a futex and for its connection at once. So the waits for locks, conditions, semaphores and
//! futexes are kept here, and the functions that end such waits are interposed.

use std::ffi::c_void;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::SeqCst, fence};

use libc::{c_int, timespec};

use crate::scheduling::connection::{ThreadSlot, slots};
use crate::scheduling::wait::Wait;
use crate::support::cleanup::with_cleanup;
use crate::support::errno::{errno, set_errno};

/// The number of parked threads.
static PARKED: AtomicUsize = AtomicUsize::new(0);

static TICKETS: AtomicU64 = AtomicU64::new(0);

/// As [`Wait::until`], for a wait that [`wake`] ends. `attempt` learns whether that has happened since the last one.
pub(crate) fn until<R>(
    wait: Wait<'_>,
    address: usize,
    mut attempt: impl FnMut(bool) -> Option<R>,
    mut block: impl FnMut(c_int, Option<timespec>) -> c_int,
) -> Result<R, c_int> {
    let Some(slot) = ThreadSlot::own() else {
        return wait.until(|| attempt(true), block);
    };
    let is_woken = || slot.address.load(SeqCst) != address;
    let enqueue = || {
        slot.ticket.store(TICKETS.fetch_add(1, SeqCst), SeqCst);
        slot.address.store(address, SeqCst);
    };
    PARKED.fetch_add(1, SeqCst);
    enqueue();
    with_cleanup(leave, address as *mut c_void, || {
        wait.until(
            || attempt(is_woken().then(enqueue).is_some()),
            |socket, timeout| {
                if is_woken() {
                    1
                } else {
                    block(socket, timeout)
                }
            },
        )
    })
}

/// A wake-up that no attempt has seen goes to the next thread.
extern "C-unwind" fn leave(address: *mut c_void) {
    let is_woken = ThreadSlot::own().is_some_and(|slot| slot.address.swap(0, SeqCst) != address as usize);
    PARKED.fetch_sub(1, SeqCst);
    if is_woken {
        wake(address as usize, 1);
    }
}

/// Wakes at most `count` threads, those that have waited longest, and returns their number. Keeps `errno`.
pub(crate) fn wake(address: usize, count: usize) -> usize {
    // Either the waiter sees what the caller has changed, or this sees the waiter.
    fence(SeqCst);
    if PARKED.load(SeqCst) == 0 || address == 0 {
        return 0;
    }
    let reason = errno();
    let end = TICKETS.load(SeqCst);
    let mut woken = 0;
    while woken < count {
        let waiting = slots()
            .iter()
            .filter(|slot| slot.address.load(SeqCst) == address);
        let tickets = waiting.map(|slot| (slot.ticket.load(SeqCst), slot));
        let Some((_, slot)) = tickets.filter(|it| it.0 < end).min_by_key(|it| it.0) else {
            break;
        };
        let claim = slot.address.compare_exchange(address, 0, SeqCst, SeqCst);
        if claim.is_ok() {
            slot.wake();
            woken += 1;
        }
    }
    set_errno(reason);
    woken
}
