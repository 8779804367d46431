//! `votequorum_dispatch`, and the dispatch functions of the other four libraries.
//!
//! A dispatch is a loop: take an event, run its callback, and then wait or return. The library's
//! [`Service`] decodes the event and calls the program: see `votequorum/service.rs`.
//!
//! # Inside and outside of the guard
//!
//! A thread may never come back from a callback or a wait: it can be cancelled, call `longjmp`, or
//! throw a C++ exception. Meanwhile the callback or another thread can finalize the handle. So only
//! the closures that are passed to [`guarded`] use the session, with signals and cancellation
//! blocked. The rest of this file holds nothing that another thread waits for, and nothing that has
//! a destructor. It knows only the handle's number, and a copy of the event.
//!
//! # Two shortcuts
//!
//! The guard costs two system calls, which take several times as long as a small event. Two common
//! cases therefore avoid it:
//!
//! * **Many events are queued.** One use of the guard decodes up to 63 further events into the
//!   library's [`Batch`](crate::batch::Batch), from which [`deliver_from_batch`] takes them.
//! * **No event is queued.** Many programs dispatch after each message that they send. If the last
//!   attempt has found nothing, [`is_still_idle`] needs only one `poll` to see that nothing is new.

use crate::arguments::DispatchFlags;
use crate::corotypes::CsError::{self, *};
use crate::corotypes::cs_dispatch_flags::{self, *};
use crate::guard::guarded;
use crate::session::{Batched, Service, Session};
use quorate_client::raw::{PollResult, Taken};
use quorate_client::wait;
use quorate_ffi::cancellation_point;
use std::mem::needs_drop;
use std::time::Duration;

/// Ends a `CS_DISPATCH_ALL` even if the daemon sends events faster than the callbacks consume them.
/// The descriptor then stays readable.
const MAX_EVENTS_PER_DISPATCH: u64 = 1 << 14;

/// Lets a thread that has finalized the handle clean up before the blocking dispatch returns.
/// Programs rely on that order, because the original's dispatch never returns in this case.
const DELAY_AFTER_FINALIZE: Duration = Duration::from_millis(100);

/// The result of one attempt to deliver an event.
enum Attempt {
    /// A callback has run, unless the program has set it to NULL.
    Delivered { is_more_queued: bool },
    /// Only events of unknown types were queued, and they have been discarded.
    Skipped,
    /// No event was queued.
    Empty,
}

/// Runs the callbacks for as many events as `flags` asks for.
#[inline(always)]
pub(crate) fn dispatch<S: Service>(handle: u64, flags: DispatchFlags) -> CsError {
    let Ok(mode) = Mode::try_from(flags) else {
        return CS_ERR_INVALID_PARAM;
    };
    cancellation_point();
    if !Session::<S>::exists(handle) {
        return CS_ERR_BAD_HANDLE;
    }
    if !mode.blocks() && is_still_idle::<S>(handle) {
        return mode.result_when_empty();
    }
    deliver_events::<S>(handle, mode)
}

fn deliver_events<S: Service>(handle: u64, mode: Mode) -> CsError {
    let mut delivered = 0;
    // What a poll has reported just before this attempt, if anything.
    let mut polled = None;
    loop {
        // Take an event, and run its callback.
        match deliver_next::<S>(handle, polled) {
            Ok(Attempt::Delivered { is_more_queued }) => {
                delivered += 1;
                // The callback may have finalized the handle.
                if !Session::<S>::exists(handle) {
                    return CS_ERR_BAD_HANDLE;
                }
                if mode.max_events() == Some(delivered) {
                    return CS_OK;
                }
                if is_more_queued {
                    cancellation_point();
                    polled = None;
                    continue;
                }
            }
            // These events have made the descriptor readable, so the program expects no wait.
            Ok(Attempt::Skipped) if mode.0 != CS_DISPATCH_BLOCKING => return CS_OK,
            // Polling again could go on for ever, if the daemon sends wake-ups without events.
            Ok(Attempt::Empty) if polled.is_some() && !mode.blocks() => break,
            Ok(Attempt::Skipped | Attempt::Empty) => {}
            Err(error) => return delay_if_finalized(error, mode),
        }
        // Wait or return. A mode that does not block polls too, to see if the daemon has ended.
        polled = Session::<S>::poll(handle, mode.poll_timeout());
        if polled.is_none() && !mode.blocks() {
            break;
        }
    }
    mode.result_when_empty()
}

/// Takes the next event, and runs its callback. `polled` is what a poll has just reported.
#[inline(always)]
fn deliver_next<S: Service>(handle: u64, polled: Option<PollResult>) -> Result<Attempt, CsError> {
    match deliver_from_batch::<S>(handle) {
        Some(attempt) => Ok(attempt),
        None => deliver_from_connection::<S>(handle, polled),
    }
}

/// The ordinary way: copies an event to the stack inside the guard, and calls back outside of it.
#[inline(always)]
fn deliver_from_connection<S: Service>(
    handle: u64,
    polled: Option<PollResult>,
) -> Result<Attempt, CsError> {
    const { assert!(!needs_drop::<S::Buffer>()) };
    let mut buffer = S::Buffer::default();
    // The event borrows the buffer, and `guarded` takes an `FnMut`, which cannot return a borrow.
    let buffer = &raw mut buffer;
    let (taken, callbacks, is_more_queued) = guarded(|| {
        let session = Session::<S>::of(handle)?;
        let connection = S::event_connection(&session);
        session.set_idle(false);
        if let Some(polled) = polled {
            // Fails if the daemon has ended, once its last events have been delivered.
            connection.examine(polled)?;
        }
        // SAFETY: the buffer outlives the event. The closure runs again only after an error, which
        // borrows nothing.
        let taken = S::take_event(handle, &session, unsafe { &mut *buffer })?;
        match taken {
            Taken::Event(_) => fill_batch(handle, &session),
            Taken::Skipped | Taken::Nothing => session.set_idle(true),
        }
        Ok((taken, session.callbacks, connection.has_event()))
    })?;
    Ok(match taken {
        Taken::Event(event) => {
            S::call_back(handle, &callbacks, event);
            Attempt::Delivered { is_more_queued }
        }
        Taken::Skipped => Attempt::Skipped,
        Taken::Nothing => Attempt::Empty,
    })
}

/// Decodes the events that are queued behind the one that was just taken. Needs the guard.
#[inline(always)]
fn fill_batch<S: Service>(handle: u64, session: &Session<S>) {
    let connection = S::event_connection(session);
    if !S::HAS_BATCHES || !connection.has_backlog() {
        return;
    }
    let decode = |bytes| {
        Some(Batched {
            event: S::decode_ahead(bytes)?,
            callbacks: session.callbacks,
            may_be_simulated: connection.may_be_simulated(),
        })
    };
    // SAFETY: `decode_ahead` is generic over the lifetime of the bytes, so the compiler ensures
    // that only its result refers to them.
    unsafe { S::sessions().batch.fill(handle, connection, decode) };
}

/// The first shortcut. Returns `None` if the batch does not contain the handle's next event.
#[inline(always)]
fn deliver_from_batch<S: Service>(handle: u64) -> Option<Attempt> {
    let call_back = |batched: Batched<S>| {
        if batched.may_be_simulated {
            acknowledge::<S>(handle);
        }
        S::call_back(handle, &batched.callbacks, batched.event);
    };
    // SAFETY: the event is used only while the callback runs.
    let was_delivered = unsafe { S::sessions().batch.deliver(handle, call_back) };
    // A batch never contains the last queued event.
    was_delivered.then_some(Attempt::Delivered {
        is_more_queued: true,
    })
}

/// Removes a batched event from the connection's queue at once, although that takes the guard.
///
/// Only the simulated daemons of `quorate run` need this. They count a program's callbacks by the
/// events that have left the queue, and a batch would otherwise leave it only at its end.
fn acknowledge<S: Service>(handle: u64) {
    // The event is delivered in any case. The next attempt meets the same error.
    let _ = guarded(|| Ok(S::event_connection(&*Session::of(handle)?).remove_claimed_events()?));
}

/// The second shortcut. A program that dispatches only after its own poll has reported an event
/// rarely makes the handle idle, and so rarely pays for this additional poll.
fn is_still_idle<S: Service>(handle: u64) -> bool {
    Session::<S>::is_idle(handle) && Session::<S>::poll(handle, Duration::ZERO).is_none()
}

/// Returns `error`. `CS_ERR_BAD_HANDLE` means here that another thread has finalized the handle.
fn delay_if_finalized(error: CsError, mode: Mode) -> CsError {
    if error == CS_ERR_BAD_HANDLE && mode.blocks() {
        wait::sleep(DELAY_AFTER_FINALIZE);
    }
    error
}

/// What the program's `dispatch_types` asks for.
#[derive(Clone, Copy)]
struct Mode(cs_dispatch_flags);

impl TryFrom<DispatchFlags> for Mode {
    type Error = ();

    fn try_from(flags: DispatchFlags) -> Result<Self, ()> {
        let modes = [
            CS_DISPATCH_ONE,
            CS_DISPATCH_ALL,
            CS_DISPATCH_BLOCKING,
            CS_DISPATCH_ONE_NONBLOCKING,
        ];
        let mode = modes.into_iter().find(|mode| *mode as u32 == flags);
        mode.map(Self).ok_or(())
    }
}

impl Mode {
    fn blocks(self) -> bool {
        matches!(self.0, CS_DISPATCH_ONE | CS_DISPATCH_BLOCKING)
    }

    fn poll_timeout(self) -> Duration {
        if self.blocks() {
            wait::CLOSE_CHECK_INTERVAL
        } else {
            Duration::ZERO
        }
    }

    fn max_events(self) -> Option<u64> {
        match self.0 {
            CS_DISPATCH_ONE | CS_DISPATCH_ONE_NONBLOCKING => Some(1),
            CS_DISPATCH_ALL => Some(MAX_EVENTS_PER_DISPATCH),
            CS_DISPATCH_BLOCKING => None,
        }
    }

    fn result_when_empty(self) -> CsError {
        match self.0 {
            CS_DISPATCH_ONE_NONBLOCKING => CS_ERR_TRY_AGAIN,
            _ => CS_OK,
        }
    }
}
