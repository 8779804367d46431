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

/// The bit mask of the counter of events that threads have taken for delivery (claimed) from the
/// current batch of copied events. The counter is part of an atomic word that all users of a
/// connection share.
const CLAIMED: u64 = 0xff;
const OFFERED_SHIFT: u32 = 8;
/// The bit mask of the counter of events in the current batch (offer), which were copied out of the
/// ring buffer for threads to take without the lock. The counter is part of an atomic word that all
/// users of a connection share.
const OFFERED: u64 = 0xff << OFFERED_SHIFT;
/// The bit position at which the serial number of the current batch of copied events
/// (`OfferNumber`) starts in a connection's atomic 64-bit word. The number fills all bits from
/// there up. The bits below count the batch's events.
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
        // Adding 1 increments the count of claimed events, which is in the lowest bits.
        match word.compare_exchange(seen, seen + 1, Ordering::Relaxed, Ordering::Relaxed) {
            Ok(_) => return Some((seen & CLAIMED) as usize),
            Err(now) => seen = now,
        }
    }
    None
}

/// Returns whether a thread can still take an event from the batch of copied events with the serial
/// number `offer`. `word` is the atomic that counts the taken events. Returns false if all are
/// taken, or the batch was withdrawn or replaced.
pub(crate) fn is_open(word: &AtomicU64, offer: OfferNumber) -> bool {
    has_unclaimed(word.load(Ordering::Relaxed), offer)
}

#[inline(always)]
fn has_unclaimed(word: u64, offer: OfferNumber) -> bool {
    // The offer is still the current one, and fewer events were claimed than offered.
    word >> NUMBER_SHIFT == offer.0 && word & CLAIMED < (word & OFFERED) >> OFFERED_SHIFT
}

/// Stops threads from taking further events from the current batch of copied events, so that
/// `claim` fails. `word` keeps its count of the events that were taken, because these must still be
/// removed from the ring buffer.
pub(crate) fn withdraw(word: &AtomicU64) {
    word.fetch_and(!OFFERED, Ordering::Release);
}

/// Returns how many events threads have taken for delivery from the current batch of copied events.
/// The originals of that many events must be removed from the ring buffer without being delivered
/// again.
pub(crate) fn claimed(word: &AtomicU64) -> u32 {
    (word.load(Ordering::Relaxed) & CLAIMED) as u32
}

/// Finishes a batch of copied events: resets the count in `word` of the copies that threads have
/// taken for delivery. Call this after `withdraw`, once the originals of these events have been
/// removed from the ring buffer.
pub(crate) fn settle(word: &AtomicU64) {
    word.fetch_and(!CLAIMED, Ordering::Release);
}

/// Returns whether the last batch of copied events is finished. Threads can then take no more
/// copies, and the originals of the taken copies have been removed from the ring buffer. The caller
/// holds the connection's lock.
#[inline(always)]
pub(crate) fn is_settled(word: &AtomicU64) -> bool {
    word.load(Ordering::Relaxed) & (OFFERED | CLAIMED) == 0
}
