//! Lets a dispatch function, such as `cpg_dispatch`, take each event of a backlog without a lock or
//! a system call.
//!
//! Taking an event in the usual way needs the connection's lock, and hence system calls that block
//! signals. That costs more than a small event does. An *offer* therefore copies several events at
//! once, and leaves them in the ring. Whoever has the copies can [claim] them, in order, by one
//! atomic operation each. The next thread or process that takes an event in the usual way first
//! withdraws the offer and removes the claimed events, so every event is taken once.
//!
//! The last event whose notification byte was seen is never offered. Taking that event removes the
//! notification bytes from the socket, which keeps the descriptor readable exactly while an event
//! is queued.
//!
//! ```text
//! ring: a b c d     offer_events copies a, b and c
//! ring: a b c d     two claims take a and b
//! ring:       d     take_event withdraws the offer, removes a and b, and returns c
//! ```
//!
//! [claim]: Offer::claim

use super::channel::Channel;
use super::shared_state::SharedState;
use super::{Call, Connection, shm};
use crate::claims::{self, OfferNumber};
use crate::endpoint::Daemon;
use crate::error::Error;
use crate::sys::lock::ForkShared;

/// The right to claim events that were copied from a connection's ring. An offer may outlive its
/// connection. Internal to Quorate.
#[derive(Debug)]
pub struct Offer {
    state: ForkShared<SharedState>,
    number: OfferNumber,
}

impl Offer {
    /// The most events in one offer.
    pub const MAX_EVENTS: usize = shm::MAX_NOTIFY_BYTES - 1;

    /// Claims the next event, and returns its index among the copies. Returns `None` if all are
    /// claimed, or the offer was withdrawn. The thread may be cancelled or call `longjmp` at any
    /// instruction of this function.
    #[inline(always)]
    pub fn claim(&self) -> Option<usize> {
        claims::claim(&self.state.get().claims, self.number)
    }

    /// Returns whether `claim` can still succeed.
    pub fn is_open(&self) -> bool {
        claims::is_open(&self.state.get().claims, self.number)
    }
}

impl Connection {
    /// Returns whether several events are queued in a mapped ring, so that [`Self::offer_events`]
    /// can probably copy some of them.
    #[doc(hidden)]
    #[inline(always)]
    pub fn has_backlog(&self) -> bool {
        matches!(self.channel, Channel::Mmap(_)) && self.state.get().announced_events() > 1
    }

    /// Copies queued events into `buf`, and offers them. Passes each copy to `accept`, and stops at
    /// the first event that does not fit or that `accept` rejects. Each copy starts at a multiple
    /// of eight bytes in `buf`. Returns `None` if no event is offered.
    ///
    /// A damaged event is not offered, so that the call which takes that event reports the error.
    #[doc(hidden)]
    pub fn offer_events<'a>(
        &self,
        buf: &'a mut [u8],
        accept: impl FnMut(&'a mut [u8]) -> bool,
    ) -> Option<Offer> {
        let Channel::Mmap(rings) = &self.channel else {
            return None;
        };
        let state = self.lock(&Call::new()).ok()?;
        let number = rings.offer(&state, buf, accept)?;
        // Checked afterwards, because a thread that closes the connection does not take the lock.
        if self.check_readable().is_err() {
            self.withdraw_offer();
            return None;
        }
        let state = self.state.clone();
        Some(Offer { state, number })
    }

    /// Returns whether the daemon may be a simulated node. Such a node counts an event as unread
    /// until it is removed from the ring, so the caller must call [`Self::remove_claimed_events`]
    /// after each claim.
    #[doc(hidden)]
    pub fn may_be_simulated(&self) -> bool {
        self.daemon == Daemon::MaybeSimulated
    }

    /// Removes the claimed events from the ring, so that the daemon sees that they were read. The
    /// rest of the [`Offer`] can still be claimed.
    #[doc(hidden)]
    pub fn remove_claimed_events(&self) -> Result<(), Error> {
        let Channel::Mmap(rings) = &self.channel else {
            return Ok(());
        };
        rings.remove_claimed(&*self.lock(&Call::new())?)
    }

    /// Makes further claims of the current [`Offer`] fail. The unclaimed events stay queued.
    #[doc(hidden)]
    pub fn withdraw_offer(&self) {
        claims::withdraw(&self.state.get().claims);
    }
}
