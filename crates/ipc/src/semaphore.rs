//! glibc's process-shared semaphore: the low half of a 64-bit word is the value, the high half the
//! number of waiters.

use crate::atomic::{AtomicU64, Ordering};

const WAITER: u64 = 1 << 32;
const WAITERS: u64 = !ODD & !0 << 32;
const ODD: u64 = 1 << 63;

/// Limits the compare-and-swap loops, which a peer could keep failing forever by rewriting the
/// word. At the limit, the semaphore counts as empty.
const TRIES: usize = 1000;

/// Decrements the semaphore if it is positive.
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

/// Registers the caller as a waiter; false if the semaphore has become positive.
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

/// Removes waiters that left without [`end_wait`].
#[inline(always)]
pub(crate) fn forget_waiters(word: &AtomicU64) {
    if word.load(Ordering::Relaxed) & WAITERS != 0 {
        change(word, |seen| Some(seen & !WAITERS));
    }
}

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

/// Increments the semaphore; true if there is a waiter to wake.
///
/// Also toggles the highest bit, so that [`posts_are_odd`] shows after a crash whether the post
/// happened. The peer reads only the value.
#[inline(always)]
pub(crate) fn post(word: &AtomicU64) -> bool {
    word.fetch_add(ODD | 1, Ordering::Release) & WAITERS != 0
}

/// Whether [`post`] was called an odd number of times.
pub(crate) fn posts_are_odd(word: &AtomicU64) -> bool {
    word.load(Ordering::Relaxed) & ODD != 0
}

/// The semaphore's value. The load has acquire ordering, because a weakly ordered processor could
/// otherwise load a chunk before the post that announces the chunk.
#[inline(always)]
pub(crate) fn count(word: &AtomicU64) -> u32 {
    value(word.load(Ordering::Acquire))
}

/// The value in a loaded word.
fn value(word: u64) -> u32 {
    word as u32
}
