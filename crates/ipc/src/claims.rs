//! A word through which threads and processes claim offered events, without a lock.
//!
//! From the highest bit down, the word contains the number of the current offer, how many events
//! are offered, and how many of them were claimed. A claim is one compare-and-swap, so it is never
//! half done, whether its thread jumps away or its process is killed.
//!
//! The word guards no other memory, because each claimant has its own copy of the events.

use crate::atomic::{AtomicU64, Ordering};

const CLAIMED: u64 = 0xff;
const OFFERED_SHIFT: u32 = 8;
const OFFERED: u64 = 0xff << OFFERED_SHIFT;
const NUMBER_SHIFT: u32 = 16;

/// Distinguishes an offer from the connection's earlier and later offers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OfferNumber(u64);

/// Offers `count` events. The caller has the connection's lock, and has withdrawn the last offer.
pub(crate) fn offer(word: &AtomicU64, count: u8) -> OfferNumber {
    let number = (word.load(Ordering::Relaxed) >> NUMBER_SHIFT) + 1;
    let offer = number << NUMBER_SHIFT | u64::from(count) << OFFERED_SHIFT;
    // The swap shows the caller what another thread did before an earlier `withdraw`.
    word.swap(offer, Ordering::AcqRel);
    OfferNumber(offer >> NUMBER_SHIFT)
}

/// Claims the next event of an offer, and returns the event's index in the offer.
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

/// Whether an event of the offer can still be claimed.
pub(crate) fn is_open(word: &AtomicU64, offer: OfferNumber) -> bool {
    has_unclaimed(word.load(Ordering::Relaxed), offer)
}

#[inline(always)]
fn has_unclaimed(word: u64, offer: OfferNumber) -> bool {
    word >> NUMBER_SHIFT == offer.0 && word & CLAIMED < (word & OFFERED) >> OFFERED_SHIFT
}

/// Makes further claims fail.
pub(crate) fn withdraw(word: &AtomicU64) {
    word.fetch_and(!OFFERED, Ordering::Release);
}

/// How many events of the current offer have been claimed.
pub(crate) fn claimed(word: &AtomicU64) -> u32 {
    (word.load(Ordering::Relaxed) & CLAIMED) as u32
}

/// Records that the claimed events of a withdrawn offer have left the ring.
pub(crate) fn settle(word: &AtomicU64) {
    word.fetch_and(!CLAIMED, Ordering::Release);
}

/// Whether the ring contains no offered or claimed event. The caller has the connection's lock.
#[inline(always)]
pub(crate) fn is_settled(word: &AtomicU64) -> bool {
    word.load(Ordering::Relaxed) & (OFFERED | CLAIMED) == 0
}
