//! An atomic word through which threads and processes take queued events without a lock.
//!
//! To deliver a backlog quickly, a client copies several events out of the event ring and *offers*
//! them (see `client/offer.rs`). Other threads and forked processes read the same ring, and each
//! event must be delivered once. So before a thread delivers a copy, the thread *claims* the event
//! in a word that all of them share.
//!
//! From the highest bit down, the word contains the number of the current offer, how many events
//! are offered, and how many of these events were claimed:
//!
//! ```text
//!             number  offered  claimed
//! offer(3)       7       3        0
//! claim          7       3        1     returns index 0
//! withdraw       7       0        1     further claims fail
//! settle         7       0        0     the claimed event has left the ring
//! ```
//!
//! A claim is one compare-and-swap, so it is never half done, even if its thread leaves by
//! `longjmp` or its process is killed. The word guards no other memory, because each claimant has
//! its own copy of the events.

use crate::atomic::{AtomicU64, Ordering};

/// The bits of the shared word that count the events of the current offer that threads have claimed
/// (taken for delivery).
const CLAIMED: u64 = 0xff;
const OFFERED_SHIFT: u32 = 8;
/// The bits of the shared word that count the offered events: those that were copied out of the
/// ring, for threads to take without the lock.
const OFFERED: u64 = 0xff << OFFERED_SHIFT;
/// The position of the lowest bit of the `OfferNumber`, the serial number of a batch of copied
/// events, in the shared 64-bit word. The number fills all bits from there up.
const NUMBER_SHIFT: u32 = 16;

/// The serial number of an offer, which is a batch of events copied out of a connection's ring. The
/// number keeps a thread with the copies of an old offer from claiming the events of a newer one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OfferNumber(u64);

/// Starts a new batch (an offer) of the ring's next `count` events, which threads can then take one
/// by one with [`claim`]. Returns the batch's serial number, which they need for that. `word` is
/// the atomic in which all users of the connection count the taken events. The caller holds the
/// connection's lock, and has withdrawn the previous offer.
pub(crate) fn offer(word: &AtomicU64, count: u8) -> OfferNumber {
    let number = (word.load(Ordering::Relaxed) >> NUMBER_SHIFT) + 1;
    let offer = number << NUMBER_SHIFT | u64::from(count) << OFFERED_SHIFT;
    // Unlike a store, the swap acquires: the caller then sees what another thread did before an
    // earlier `withdraw`, such as closing the connection.
    word.swap(offer, Ordering::AcqRel);
    OfferNumber(offer >> NUMBER_SHIFT)
}

/// Reserves the next event of a batch of copied events (an offer) for the caller to deliver, and
/// returns the event's index in the batch. Returns `None` if all are taken, or the offer was
/// withdrawn or replaced.
#[inline(always)]
pub(crate) fn claim(word: &AtomicU64, offer: OfferNumber) -> Option<usize> {
    let mut seen = word.load(Ordering::Relaxed);
    while has_unclaimed(seen, offer) {
        match word.compare_exchange(seen, seen + 1, Ordering::Relaxed, Ordering::Relaxed) {
            Ok(_) => return Some((seen & CLAIMED) as usize),
            Err(now) => seen = now,
        }
    }
    None
}

/// Returns whether `offer`, a batch of copied events, is still the current one in `word` and has an
/// event that no thread has claimed.
pub(crate) fn is_open(word: &AtomicU64, offer: OfferNumber) -> bool {
    has_unclaimed(word.load(Ordering::Relaxed), offer)
}

#[inline(always)]
fn has_unclaimed(word: u64, offer: OfferNumber) -> bool {
    word >> NUMBER_SHIFT == offer.0 && word & CLAIMED < (word & OFFERED) >> OFFERED_SHIFT
}

/// Ends the current offer of copied events, so that further calls of `claim` fail. Keeps the count
/// of claimed events, because these must still be removed from the ring.
pub(crate) fn withdraw(word: &AtomicU64) {
    word.fetch_and(!OFFERED, Ordering::Release);
}

/// Returns how many of the currently offered events threads have claimed for delivery. That many
/// events must be removed from the ring without being delivered again.
pub(crate) fn claimed(word: &AtomicU64) -> u32 {
    (word.load(Ordering::Relaxed) & CLAIMED) as u32
}

/// Resets the count of claimed events to 0. Call this after `withdraw`, once the events that
/// threads have claimed for delivery are removed from the ring.
pub(crate) fn settle(word: &AtomicU64) {
    word.fetch_and(!CLAIMED, Ordering::Release);
}

/// Returns whether no batch of copied events is outstanding: threads can take no more copies, and
/// the events whose copies they took have left the ring. The caller holds the connection's lock.
#[inline(always)]
pub(crate) fn is_settled(word: &AtomicU64) -> bool {
    word.load(Ordering::Relaxed) & (OFFERED | CLAIMED) == 0
}
