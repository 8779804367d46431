//! glibc's process-shared semaphore, by which libqb counts the unread chunks of a ring.
//!
//! The daemon calls glibc's `sem_post` and `sem_wait` on the same memory. This module operates on
//! the semaphore's 64-bit word directly, so that a wait can be split into steps and an interrupted
//! post can be detected.
//!
//! ```text
//! bit 63                   bits 32 to 62            bits 0 to 31
//! toggled by each `post`   the number of waiters    the value
//! ```

use crate::atomic::{AtomicU64, Ordering};

/// The amount that a thread adds to the semaphore's word to register as a waiter.
const WAITER: u64 = 1 << 32;
const WAITERS: u64 = !ODD & !0 << 32;
/// The word's highest bit, which each [`post`] toggles. If a process is killed while it sends a
/// request, the bit shows whether it had already incremented the semaphore. The peer reads only the
/// semaphore's value.
const ODD: u64 = 1 << 63;

/// The most attempts at one compare-and-swap of the semaphore. Without a limit, a peer could make
/// them fail forever by rewriting the shared word. At the limit, the semaphore counts as empty.
const TRIES: usize = 1000;

/// Decrements the semaphore if it is positive, and returns whether it was.
pub(crate) fn try_take(word: &AtomicU64) -> bool {
    let mut seen = word.load(Ordering::Relaxed);
    for _ in 0..TRIES {
        if value(seen) == 0 {
            return false;
        }
        match word.compare_exchange_weak(seen, seen - 1, Ordering::Acquire, Ordering::Relaxed) {
            Ok(_) => return true,
            Err(now) => seen = now,
        }
    }
    false
}

/// Registers the caller as a waiter, so that the next post wakes the caller. Returns false, and
/// leaves the caller unregistered, if the semaphore has become positive.
pub(crate) fn start_wait(word: &AtomicU64) -> bool {
    // The poster wakes only registered waiters: check the value after registering.
    let waits = value(word.fetch_add(WAITER, Ordering::SeqCst)) == 0;
    if !waits {
        end_wait(word);
    }
    waits
}

/// Unregisters a waiter after [`start_wait`], unless [`forget_waiters`] has already done so.
pub(crate) fn end_wait(word: &AtomicU64) {
    change(word, |seen| (seen & WAITERS != 0).then(|| seen - WAITER));
}

/// Resets the count of waiters. A thread that is cancelled or killed while it waits never calls
/// [`end_wait`], and would cause a needless wake-up call at every later post.
#[inline(always)]
pub(crate) fn forget_waiters(word: &AtomicU64) {
    if word.load(Ordering::Relaxed) & WAITERS != 0 {
        change(word, |seen| Some(seen & !WAITERS));
    }
}

/// Updates the word by compare-and-swap. `to` returns the new word, or `None` to leave it
/// unchanged. Gives up after [`TRIES`] attempts.
#[cold]
fn change(word: &AtomicU64, to: impl Fn(u64) -> Option<u64>) {
    let mut seen = word.load(Ordering::Relaxed);
    for _ in 0..TRIES {
        let Some(next) = to(seen) else { return };
        match word.compare_exchange_weak(seen, next, Ordering::Relaxed, Ordering::Relaxed) {
            Ok(_) => return,
            Err(now) => seen = now,
        }
    }
}

/// Increments the semaphore like `sem_post`, and returns whether a thread waits for it, which the
/// caller must then wake.
///
/// Also toggles [`ODD`], which [`posts_are_odd`] reads.
#[inline(always)]
pub(crate) fn post(word: &AtomicU64) -> bool {
    word.fetch_add(ODD | 1, Ordering::Release) & WAITERS != 0
}

/// Returns whether [`post`] has incremented the semaphore an odd number of times. By comparing that
/// with its own count of sent requests, a caller can tell whether a process was killed before or
/// after its increment.
pub(crate) fn posts_are_odd(word: &AtomicU64) -> bool {
    word.load(Ordering::Relaxed) & ODD != 0
}

/// Returns the semaphore's value. The load has acquire ordering, because a weakly ordered processor
/// could otherwise load a chunk before the post that announces the chunk.
#[inline(always)]
pub(crate) fn count(word: &AtomicU64) -> u32 {
    value(word.load(Ordering::Acquire))
}

/// Extracts the semaphore's value from a copy of its word.
fn value(word: u64) -> u32 {
    word as u32
}
