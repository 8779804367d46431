//! Keeps the queues of threads that wait for an address in memory, as the kernel does for futexes.
//!
//! A thread cannot wait for a futex and for the simulator's socket at once. So a thread that waits
//! for a lock, condition variable, semaphore or futex is *parked*: it writes the object's address
//! and a ticket into its slot, and waits only for the simulator. The functions that release such
//! objects are interposed, and call [`wake`]. That clears the address in the slot with the lowest
//! ticket, and asks the simulator to end that thread's wait.

use std::ffi::c_void;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::SeqCst, fence};

use libc::{c_int, timespec};

use crate::scheduling::connection::{ThreadSlot, slots};
use crate::scheduling::wait::Wait;
use crate::support::cleanup::with_cleanup;
use crate::support::errno::{errno, set_errno};

/// The number of parked threads, which lets [`wake`] return quickly if there are none.
static PARKED: AtomicUsize = AtomicUsize::new(0);

static TICKETS: AtomicU64 = AtomicU64::new(0);

/// Parks the calling thread at `address`, and alternates between the non-blocking `attempt` and
/// `block` until there is a result or a timeout, as [`Wait::until`] does. The argument of `attempt`
/// says whether [`wake`] has chosen this thread since the previous attempt.
pub(crate) fn until<R>(
    wait: Wait<'_>,
    address: usize,
    mut attempt: impl FnMut(bool) -> Option<R>,
    mut block: impl FnMut(c_int, Option<timespec>) -> c_int,
) -> Result<R, c_int> {
    // A thread without a slot cannot queue, so each of its attempts counts as a wake-up.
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
            // A woken thread queues again before its attempt, in case the attempt fails.
            || attempt(is_woken().then(enqueue).is_some()),
            |socket, timeout| {
                // The result 1 tells `Wait::until` that the next attempt may succeed.
                if is_woken() {
                    1
                } else {
                    block(socket, timeout)
                }
            },
        )
    })
}

/// Removes the calling thread from the queue of `address`. This cleanup handler runs when the
/// thread stops waiting. If the thread was woken but has not tried the object since, this wakes the
/// next waiter, so that no wake-up is lost.
extern "C-unwind" fn leave(address: *mut c_void) {
    let is_woken =
        ThreadSlot::own().is_some_and(|slot| slot.address.swap(0, SeqCst) != address as usize);
    PARKED.fetch_sub(1, SeqCst);
    if is_woken {
        wake(address as usize, 1);
    }
}

/// Wakes at most `count` of the threads that are parked at `address`, and returns their number.
/// Leaves `errno` unchanged.
pub(crate) fn wake(address: usize, count: usize) -> usize {
    // Either the waiter sees what the caller has changed, or this function sees the waiter.
    fence(SeqCst);
    if PARKED.load(SeqCst) == 0 || address == 0 {
        return 0;
    }
    let reason = errno();
    // Ignore threads that queue from now on, so that no thread is woken twice.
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
        // Clearing the address marks the thread as woken. That fails if another waker was faster.
        let claim = slot.address.compare_exchange(address, 0, SeqCst, SeqCst);
        if claim.is_ok() {
            slot.wake();
            woken += 1;
        }
    }
    set_errno(reason);
    woken
}
