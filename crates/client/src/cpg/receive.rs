//! Takes events from the connection, and decodes them.
//!
//! `take_event` serves the iterators of the Rust API, whose events own their data. The other ways
//! borrow it: `next_event` may block, `try_next_event` never blocks, and `try_next_small_event` also
//! avoids the heap for small events. All skip events of unknown types, and pass the fragments of a
//! long message to `CpgFragments`, which returns the message with its last fragment.

use super::{Cpg, CpgBuffer, CpgEvent, CpgFragments, Event};
use crate::Error;
use crate::session::{Link, MAX_SKIPPED, Taken, event_methods};
use quorate_ipc::Error as IpcError;
use quorate_ipc::client::{RecvArray, RecvBuf};
use quorate_proto::ReplyError;
use quorate_proto::cpg::{Event as RawEvent, Message};
use std::mem;

/// The size in bytes of a `CpgSmallBuffer`. That is enough for a message of 8 KiB, or for a
/// membership change of a group with a hundred members.
const SMALL: usize = 8 * 1024 + 256;

/// A buffer on the stack for an event of up to about 8 KiB, for `Cpg::try_next_small_event`.
#[derive(Debug, Default)]
pub struct CpgSmallBuffer(RecvArray<SMALL>);

impl Cpg {
    /// Returns the next queued event.
    ///
    /// # Errors
    ///
    /// As [`Self::wait`]; `IpcError::Protocol`: the event is malformed, and the session has ended.
    #[doc(hidden)]
    pub fn next_event<'a>(&self, buffer: &'a mut CpgBuffer) -> Result<Option<CpgEvent<'a>>, Error> {
        let taken = self.state.fragments.with(|fragments| {
            self.next(buffer, fragments, |room| self.session.link.take_event(room))
        })?;
        Ok(taken.into_event())
    }

    /// Receives the fields of a message on the stack, and its payload straight into the vector that
    /// the caller gets.
    fn take_event(&self) -> Result<Option<Event>, Error> {
        for _ in 0..MAX_SKIPPED {
            let taken = self.state.fragments.with(|fragments| {
                let mut head = RecvArray::<{ Message::FIXED_LEN }>::new();
                let mut rest = mem::take(&mut fragments.spare);
                rest.clear();
                let room = RecvBuf::from(&mut head).with_overflow(&mut rest);
                let len = self.session.link.take_event(room)?;
                let event = len.map(|_| Event::decode(head.filled(), &mut rest, fragments));
                fragments.spare = rest;
                event.transpose()
            });
            match taken {
                // The event was unknown, or a fragment of an unfinished message.
                Ok(Some(None)) => {}
                Ok(event) => return Ok(event.flatten()),
                Err(Error::Reply(error)) => return Err(self.session.refused_or_malformed(error)),
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    /// Closes the connection without waiting, so corosync discards the messages that it has not
    /// read.
    #[doc(hidden)]
    pub fn close_at_once(&self) {
        self.session.link.close_at_once();
    }
}

event_methods!(Cpg, "cpg_dispatch", "cpg_fd_get", "cpg_finalize");

impl<L: Link> Cpg<L> {
    /// Takes the next queued event into `buffer` like [`Cpg::next_event`], but never blocks.
    /// `fragments` holds the connection's unfinished messages.
    ///
    /// # Errors
    ///
    /// [`IpcError::Pending`]: call again after the wait; otherwise as [`Cpg::next_event`].
    #[doc(hidden)]
    pub fn try_next_event<'a>(
        &self,
        buffer: &'a mut CpgBuffer,
        fragments: &mut CpgFragments,
    ) -> Result<Taken<CpgEvent<'a>>, Error> {
        self.next(buffer, fragments, |mut room| {
            self.session.link.connection().try_take_event(&mut room)
        })
    }

    /// Receives the next event of a known type into `buffer`, and decodes it. `take` fetches one
    /// event from the connection.
    fn next<'a>(
        &self,
        buffer: &'a mut CpgBuffer,
        fragments: &mut CpgFragments,
        take: impl Fn(RecvBuf<'_>) -> Result<Option<usize>, IpcError>,
    ) -> Result<Taken<CpgEvent<'a>>, Error> {
        let take = |buffer: &mut CpgBuffer| buffer.receive(&take);
        let session = &self.session;
        // `parts().0` is the event that `take` has just written.
        let taken = session.take_known(buffer, take, |it| it.parts().0, is_known)?;
        let (event, message) = buffer.parts();
        taken.decode(|| {
            decode(event, fragments, |whole| {
                // This fragment has completed a message, which the result borrows from `buffer`.
                *message = whole;
                Some(message)
            })
        })
    }

    /// Takes the next queued event like [`Self::try_next_event`], but receives a small event into
    /// `buffer` without allocating. For a larger event or a reassembled message it calls `large`,
    /// which returns a buffer, or `None` if memory has run out.
    #[doc(hidden)]
    pub fn try_next_small_event<'a>(
        &self,
        buffer: &'a mut CpgSmallBuffer,
        large: impl FnOnce() -> Option<&'a mut CpgBuffer>,
        fragments: &mut CpgFragments,
    ) -> Result<Taken<CpgEvent<'a>>, Error> {
        let event = &mut buffer.0;
        let taken = self.session.take_known(
            event,
            |event| {
                let event = &mut RecvBuf::from(event).without_truncation();
                self.session.link.connection().try_take_event(event)
            },
            RecvArray::filled,
            is_known,
        );
        match taken {
            Ok(taken) => taken.decode(|| {
                decode(event.filled(), fragments, |whole| {
                    // Only a large buffer can hold a message that was reassembled.
                    let buffer = large()?;
                    buffer.message = whole;
                    Some(&mut buffer.message)
                })
            }),
            // The event is still queued, so take it again into the large buffer.
            Err(Error::Ipc(IpcError::TooBig { size, .. })) => {
                let buffer = large().ok_or(IpcError::NoMemory)?;
                buffer.grow(size)?;
                self.try_next_event(buffer, fragments)
            }
            Err(error) => Err(error),
        }
    }
}

#[cfg(fuzzing)]
impl CpgBuffer {
    /// Decodes an event as if it had come from a connection, so that a fuzzer can supply the bytes.
    pub fn decode<'a>(
        &'a mut self,
        event: &'a mut [u8],
        fragments: &mut CpgFragments,
    ) -> Result<Option<CpgEvent<'a>>, Error> {
        decode(event, fragments, |whole| {
            self.message = whole;
            Some(&mut self.message)
        })
    }
}

fn is_known(event: &mut [u8]) -> Result<bool, ReplyError> {
    Ok(RawEvent::decode(event)?.is_some())
}

/// Decodes an event, or returns `None` if its type is unknown. Fragments are collected in
/// `fragments`. After a message's last fragment, `keep` gets the whole message. It must store the
/// message where the result can borrow it, or return `None` if memory has run out.
fn decode<'a>(
    event: &'a mut [u8],
    fragments: &mut CpgFragments,
    keep: impl FnOnce(Vec<u8>) -> Option<&'a mut Vec<u8>>,
) -> Result<Option<CpgEvent<'a>>, Error> {
    // A whole message is decoded separately, because its payload is borrowed mutably.
    if let Some(RawEvent::Deliver { .. }) = RawEvent::decode(event)? {
        return Ok(Some(CpgEvent::Deliver(Message::decode(event)?)));
    }
    Ok(match RawEvent::decode(event)? {
        Some(RawEvent::Confchg {
            group,
            members,
            left,
            joined,
        }) => {
            // A process that has left will never send the rest of its message.
            fragments.forget(left);
            Some(CpgEvent::Confchg {
                group,
                members,
                left,
                joined,
            })
        }
        Some(RawEvent::PartialDeliver {
            group,
            total,
            nodeid,
            pid,
            kind,
            data,
        }) => match fragments.add((nodeid, pid), total, kind, data)? {
            Some(whole) => Some(CpgEvent::Deliver(Message {
                group,
                nodeid,
                pid,
                data: keep(whole).ok_or(IpcError::NoMemory)?,
            })),
            None => Some(CpgEvent::Fragment),
        },
        Some(RawEvent::TotemConfchg { ring, nodes }) => {
            Some(CpgEvent::TotemConfchg { ring, nodes })
        }
        // `Deliver` was handled above, and `None` is an event of an unknown type.
        Some(RawEvent::Deliver { .. }) | None => None,
    })
}
