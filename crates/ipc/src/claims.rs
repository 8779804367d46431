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

/// The bits of the word that count the claimed events.
const CLAIMED: u64 = 0xff;
const OFFERED_SHIFT: u32 = 8;
/// The bits of the word that count the offered events.
const OFFERED: u64 = 0xff << OFFERED_SHIFT;
/// The position of the offer's number, which fills the rest of the word.
const NUMBER_SHIFT: u32 = 16;

/// Distinguishes an offer from the connection's earlier and later offers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OfferNumber(u64);

/// Makes `count` events available to [`claim`], under a new offer number. The caller holds the
/// connection's lock, and has withdrawn the previous offer.
pub(crate) fn offer(word: &AtomicU64, count: u8) -> OfferNumber {
    let number = (word.load(Ordering::Relaxed) >> NUMBER_SHIFT) + 1;
    let offer = number << NUMBER_SHIFT | u64::from(count) << OFFERED_SHIFT;
    // Unlike a store, the swap acquires: the caller then sees what another thread did before an
    // earlier `withdraw`, such as closing the connection.
    word.swap(offer, Ordering::AcqRel);
    OfferNumber(offer >> NUMBER_SHIFT)
}

/// Marks the next event of an offer as taken, and returns the event's index in the offer. Returns
/// `None` if the offer is used up, withdrawn or replaced.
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

/// Returns whether an event of the offer can still be claimed.
pub(crate) fn is_open(word: &AtomicU64, offer: OfferNumber) -> bool {
    has_unclaimed(word.load(Ordering::Relaxed), offer)
}

#[inline(always)]
fn has_unclaimed(word: u64, offer: OfferNumber) -> bool {
    word >> NUMBER_SHIFT == offer.0 && word & CLAIMED < (word & OFFERED) >> OFFERED_SHIFT
}

/// Ends the current offer, so that further claims fail. Keeps the count of claimed events.
pub(crate) fn withdraw(word: &AtomicU64) {
    word.fetch_and(!OFFERED, Ordering::Release);
}

/// Returns how many events of the current offer have been claimed.
pub(crate) fn claimed(word: &AtomicU64) -> u32 {
    (word.load(Ordering::Relaxed) & CLAIMED) as u32
}

/// Records that the claimed events of a withdrawn offer have left the ring.
pub(crate) fn settle(word: &AtomicU64) {
    word.fetch_and(!CLAIMED, Ordering::Release);
}

/// Returns whether no event in the ring is offered or claimed. The caller holds the connection's
/// lock.
#[inline(always)]
pub(crate) fn is_settled(word: &AtomicU64) -> bool {
    word.load(Ordering::Relaxed) & (OFFERED | CLAIMED) == 0
}
