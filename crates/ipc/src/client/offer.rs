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

/// The right to deliver events that were copied from a connection's queue. Before a thread delivers
/// the next copy, it calls `claim`, which ensures that no other thread or process delivers the same
/// event. An offer may outlive its connection. Internal to Quorate.
#[derive(Debug)]
pub struct Offer {
    state: ForkShared<SharedState>,
    number: OfferNumber,
}

impl Offer {
    /// The most queued events that `Connection::offer_events` copies out of the ring at once.
    pub const MAX_EVENTS: usize = shm::MAX_NOTIFY_BYTES - 1;

    /// Claims the next copied event, so that only the caller delivers it, and returns its index
    /// among the copies. Returns `None` if all are claimed, or the offer was withdrawn. The thread
    /// may be cancelled or call `longjmp` at any instruction of this function.
    #[inline(always)]
    pub fn claim(&self) -> Option<usize> {
        claims::claim(&self.state.get().claims, self.number)
    }

    /// Returns whether this offer still has a copied event that `claim` can return. It has none
    /// after all were claimed, or after the offer was withdrawn.
    pub fn is_open(&self) -> bool {
        claims::is_open(&self.state.get().claims, self.number)
    }
}

impl Connection {
    /// Returns whether several events are queued in a mapped ring buffer, so that
    /// [`Self::offer_events`] can probably copy some of them.
    #[doc(hidden)]
    #[inline(always)]
    pub fn has_backlog(&self) -> bool {
        matches!(self.channel, Channel::Mmap(_)) && self.state.get().announced_events() > 1
    }

    /// Copies queued events into `buf`, and returns the `Offer` by which the caller can claim the
    /// copies one by one without the lock. Passes each copy to `accept`, and stops at the first
    /// event that does not fit or that `accept` rejects. Each copy starts at a multiple of eight
    /// bytes in `buf`. Returns `None` if no event is offered.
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

    /// Returns whether the daemon may be a node of a simulated cluster. Such a node counts an event
    /// as unread until it is removed from the ring buffer. So a caller that delivers copies of
    /// queued events must call [`Self::remove_claimed_events`] for each.
    #[doc(hidden)]
    pub fn is_simulated(&self) -> bool {
        self.daemon == Daemon::Simulated
    }

    /// Removes the events from the ring buffer that threads have claimed from an [`Offer`] of
    /// copies. The daemon then sees that they were read. The other copies can still be claimed.
    #[doc(hidden)]
    pub fn remove_claimed_events(&self) -> Result<(), Error> {
        let Channel::Mmap(rings) = &self.channel else {
            return Ok(());
        };
        rings.remove_claimed(&*self.lock(&Call::new())?)
    }

    /// Withdraws the current [`Offer`] of copied events, so that `Offer::claim` returns no more of
    /// them. The events that no thread has claimed stay queued on the connection.
    #[doc(hidden)]
    pub fn withdraw_offer(&self) {
        claims::withdraw(&self.state.get().claims);
    }
}
