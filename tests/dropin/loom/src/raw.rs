//! A substitute for a connection, whose ring is a queue of events of one byte.

use crate::claims::{self, OfferNumber};
use loom::cell::Cell;
use loom::sync::atomic::AtomicU64;
use loom::sync::{Mutex, MutexGuard};
use std::collections::VecDeque;

pub(crate) struct Connection {
    ring: Mutex<VecDeque<u8>>,
    claims: &'static AtomicU64,
}

impl Connection {
    pub(crate) fn with_events(events: impl IntoIterator<Item = u8>) -> Self {
        Self {
            ring: Mutex::new(events.into_iter().collect()),
            claims: Box::leak(Box::new(AtomicU64::new(0))),
        }
    }

    fn without_claimed(&self) -> MutexGuard<'_, VecDeque<u8>> {
        let mut ring = self.ring.lock().unwrap();
        if !claims::is_settled(self.claims) {
            claims::withdraw(self.claims);
            ring.drain(..claims::claimed(self.claims) as usize);
            claims::settle(self.claims);
        }
        ring
    }

    pub(crate) fn take_event(&self) -> Option<u8> {
        self.without_claimed().pop_front()
    }

    pub(crate) fn withdraw_offer(&self) {
        claims::withdraw(self.claims);
    }

    pub(crate) fn offer_events<'a>(
        &self,
        room: &'a mut [u8],
        mut accept: impl FnMut(&'a mut [u8]) -> bool,
    ) -> Option<Offer> {
        let ring = self.without_claimed();
        let mut count = 0;
        for (copy, event) in room.chunks_mut(1).zip(ring.iter()) {
            copy[0] = *event;
            if !accept(copy) {
                break;
            }
            count += 1;
        }
        Some(Offer {
            claims: Cell::new(Some(self.claims)),
            number: claims::offer(self.claims, count),
        })
    }
}

/// With the cell, loom reports a use that is not ordered between the offer's creation and its drop.
pub(crate) struct Offer {
    claims: Cell<Option<&'static AtomicU64>>,
    number: OfferNumber,
}

impl Offer {
    pub(crate) const MAX_EVENTS: usize = 2;

    pub(crate) fn claim(&self) -> Option<usize> {
        claims::claim(self.claims.get().unwrap(), self.number)
    }

    pub(crate) fn is_open(&self) -> bool {
        claims::is_open(self.claims.get().unwrap(), self.number)
    }
}

impl Drop for Offer {
    fn drop(&mut self) {
        self.claims.set(None);
    }
}
