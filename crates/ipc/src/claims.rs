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

/// The bit mask of the count of claimed events.
const CLAIMED: u64 = 0xff;
const OFFERED_SHIFT: u32 = 8;
/// The bit mask of the count of offered events.
const OFFERED: u64 = 0xff << OFFERED_SHIFT;
/// The bit position at which the `OfferNumber` starts.
const NUMBER_SHIFT: u32 = 16;

/// The serial number of an offer. It keeps a thread with the copies of an old offer from claiming
/// the events of a newer offer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OfferNumber(u64);

/// Offers the ring's next `count` events, and returns the number that [`claim`] needs. The caller
/// holds the connection's lock, and has withdrawn the previous offer.
pub(crate) fn offer(word: &AtomicU64, count: u8) -> OfferNumber {
    let number = (word.load(Ordering::Relaxed) >> NUMBER_SHIFT) + 1;
    let offer = number << NUMBER_SHIFT | u64::from(count) << OFFERED_SHIFT;
    // Unlike a store, the swap acquires: the caller then sees what another thread did before an
    // earlier `withdraw`, such as closing the connection.
    word.swap(offer, Ordering::AcqRel);
    OfferNumber(offer >> NUMBER_SHIFT)
}

/// Claims the next event, and returns its index in the offer. Returns `None` if all events are
/// claimed, or the offer was withdrawn or replaced.
#[inline(always)]
pub(crate) fn claim(word: &AtomicU64, offer: OfferNumber) -> Option<usize> {
    let mut seen = word.load(Ordering::Relaxed);
    while has_unclaimed(seen, offer) {
        // Adding 1 increments the count of claimed events, which is in the lowest bits.
        match word.compare_exchange(seen, seen + 1, Ordering::Relaxed, Ordering::Relaxed) {
            Ok(_) => return Some((seen & CLAIMED) as usize),
            Err(now) => seen = now,
        }
    }
    None
}

/// Returns whether `claim` can still succeed.
pub(crate) fn is_open(word: &AtomicU64, offer: OfferNumber) -> bool {
    has_unclaimed(word.load(Ordering::Relaxed), offer)
}

#[inline(always)]
fn has_unclaimed(word: u64, offer: OfferNumber) -> bool {
    // The offer is still the current one, and fewer events were claimed than offered.
    word >> NUMBER_SHIFT == offer.0 && word & CLAIMED < (word & OFFERED) >> OFFERED_SHIFT
}

/// Makes further claims fail. Keeps the count of claimed events, because they must still be removed
/// from the ring.
pub(crate) fn withdraw(word: &AtomicU64) {
    word.fetch_and(!OFFERED, Ordering::Release);
}

/// Returns how many events of the current offer were claimed.
pub(crate) fn claimed(word: &AtomicU64) -> u32 {
    (word.load(Ordering::Relaxed) & CLAIMED) as u32
}

/// Resets the count of claimed events. Call this after `withdraw`, once these events have been
/// removed from the ring.
pub(crate) fn settle(word: &AtomicU64) {
    word.fetch_and(!CLAIMED, Ordering::Release);
}

/// Returns whether nothing is offered, and all claimed events have left the ring. The caller holds
/// the connection's lock.
#[inline(always)]
pub(crate) fn is_settled(word: &AtomicU64) -> bool {
    word.load(Ordering::Relaxed) & (OFFERED | CLAIMED) == 0
}
