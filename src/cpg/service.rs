//! Decodes libcpg's events, reassembles large messages, and runs the program's callbacks.
//!
//! The shared loop in `dispatch.rs` does the work of `cpg_dispatch`, and calls this file's
//! `Service` for each event. `take_event` copies and decodes the event inside the guard, and
//! `call_back` then calls the program.
//!
//! An event of up to about 8 KiB fits into the *small buffer* on the stack. A larger one goes into
//! a heap buffer that `loans.rs` lends to the dispatch (the *borrower*) until the callback has
//! returned. A message of more than about 1 MiB arrives as several *fragments*, and the last one
//! delivers it.

use super::loans::{self, Borrower, Ticket};
use super::replacement::Replacement;
use super::types::{CPG_MAX_NAME_LENGTH, cpg_address, cpg_model_v1_data, cpg_name, cpg_ring_id};
use crate::session::{self, Service, Sessions};
use libc::c_char;
use quorate_client::raw::{
    Call, CallbackSet, Connection, CpgAddress, CpgBuffer, CpgEvent, CpgSmallBuffer, CpgState,
    DaemonService, Link, Resumable, Taken,
};
use quorate_client::{CPG_ATOMIC_MAX, Cpg, Error, process};
use quorate_ffi::catch_panic;
use std::mem::MaybeUninit;
use std::sync::atomic::{AtomicU64, Ordering::*};

/// The most processes in each of the three lists of a confchg event: the members, those that left,
/// and those that joined.
const MEMBERS_MAX: usize = 384;

const ZERO_ADDRESS: cpg_address = cpg_address {
    nodeid: 0,
    pid: 0,
    reason: 0,
};

/// Stands for libcpg in the code that the libraries share.
pub(super) struct LibCpg;

pub(super) type Session = session::Session<LibCpg>;

/// What libcpg keeps for each handle, besides the connection and the program's callbacks.
#[derive(Default)]
pub(super) struct State {
    /// The group that the handle has joined, and the long messages that have arrived only in part.
    pub(super) client: CpgState,
    pub(super) sender_lock: SenderLock,
    pub(super) replacement: Replacement,
}

/// Lets only one thread at a time send a message in fragments, because receivers can't tell apart
/// the fragments of two messages from one process. Contains the owner's id, or 0 if unlocked.
#[derive(Debug, Default)]
pub(super) struct SenderLock(AtomicU64);

impl SenderLock {
    /// Takes the lock without waiting. Returns false if another thread of this process holds it.
    pub(super) fn try_lock(&self) -> bool {
        let me = Self::this_thread();
        let owner = self.0.load(Relaxed);
        // Two owners would never unlock, so the lock is taken over from them: this thread, if it
        // has left an earlier call by `longjmp`, and a thread of the parent in a forked child.
        let is_free = owner == 0 || owner == me || owner >> THREAD_BITS != me >> THREAD_BITS;
        is_free && self.0.compare_exchange(owner, me, Acquire, Relaxed).is_ok()
    }

    pub(super) fn unlock(&self) {
        self.0.store(0, Release);
    }

    /// Returns the calling thread's owner id: its address in the low bits, and its process's
    /// generation (normally its depth in the tree of forks) above them.
    fn this_thread() -> u64 {
        process::this_thread() as u64 | u64::from(process::generation()) << THREAD_BITS
    }
}

/// The number of low bits that identify the thread in the owner id of a `SenderLock`. They hold the
/// thread's address, which has 47 bits.
const THREAD_BITS: u32 = 48;

impl Service for LibCpg {
    type Client<L: Link> = Cpg<L>;
    type Callbacks = cpg_model_v1_data;
    /// A decoded event, and the ticket of its heap buffer if it has one. The event is always
    /// initialized. `MaybeUninit` only permits [`Self::call_back`] to free the memory to which its
    /// own argument refers.
    type Event<'a> = (MaybeUninit<CpgEvent<'a>>, Option<Ticket>);
    type Buffer = CpgSmallBuffer;
    type State = State;

    const SERVICE: DaemonService = DaemonService::Cpg;
    const HAS_BATCHES: bool = true;

    fn sessions() -> &'static Sessions<Self> {
        static SESSIONS: Sessions<LibCpg> = Sessions::new();
        &SESSIONS
    }

    fn callback_set(callbacks: &Self::Callbacks) -> CallbackSet {
        CallbackSet::new(&[
            callbacks.cpg_confchg_fn.is_some(),
            callbacks.cpg_deliver_fn.is_some(),
            callbacks.cpg_totem_confchg_fn.is_some(),
        ])
    }

    #[inline(always)]
    fn event_connection(session: &Session) -> &Connection {
        let replacement = session.state.replacement.get();
        replacement.unwrap_or(&session.connection)
    }

    fn take_event<'a>(
        handle: u64,
        session: &Session,
        buffer: &'a mut CpgSmallBuffer,
    ) -> Result<Taken<Self::Event<'a>>, Error> {
        let borrower = Borrower::new(handle, buffer);
        // `large_buffer` is called only for an event that needs the heap.
        let mut loan = None;
        let large_buffer = || {
            // SAFETY: the small buffer does not move while the event is in use.
            let (ticket, buffer) = unsafe { loans::borrow(borrower, Session::exists) }?;
            loan = Some(ticket);
            Some(buffer)
        };
        let call = Call::new();
        let cpg = Cpg::from(Resumable::new(Self::event_connection(session), &call));
        // Take the event while holding the lock on the handle's partly received messages.
        let take = |fragments: &mut _| cpg.try_next_small_event(buffer, large_buffer, fragments);
        let taken = session.state.client.fragments.with(take);
        // Without an event there is no `call_back`, which would free the heap buffer.
        if let Some(ticket) = loan
            && !matches!(taken, Ok(Taken::Event(_)))
        {
            // SAFETY: no event refers to the buffer.
            unsafe { loans::free(ticket) };
        }
        Ok(taken?.map(|event| (MaybeUninit::new(event), loan)))
    }

    fn decode_ahead(bytes: &mut [u8]) -> Option<Self::Event<'_>> {
        Some((MaybeUninit::new(CpgBuffer::decode_ahead(bytes)?), None))
    }

    fn call_back(handle: u64, callbacks: &cpg_model_v1_data, (event, loan): Self::Event<'_>) {
        // SAFETY: `take_event` and `decode_ahead` both initialize the event.
        let event = unsafe { event.assume_init() };
        let is_long = matches!(&event, CpgEvent::Deliver(it) if it.data.len() > CPG_ATOMIC_MAX);
        run_callback(handle, callbacks, event);
        let Some(ticket) = loan else { return };
        if is_long {
            // SAFETY: the callback has returned, so the event is no longer in use.
            let _ = catch_panic(|| unsafe { loans::shrink(ticket) });
        }
        // SAFETY: as above.
        if !unsafe { loans::give_back(ticket) } {
            // SAFETY: as above.
            let _ = catch_panic(|| unsafe { loans::free(ticket) });
        } else if !Session::exists(handle) {
            loans::free_spare();
        }
    }
}

/// Converts an event to C arguments, and calls its callback unless that is NULL.
#[inline(always)]
fn run_callback(handle: u64, callbacks: &cpg_model_v1_data, event: CpgEvent<'_>) {
    match event {
        CpgEvent::Deliver(message) => {
            if let Some(deliver) = callbacks.cpg_deliver_fn {
                let group = name(message.group);
                let (data, len) = (message.data.as_mut_ptr(), message.data.len());
                // SAFETY: the program registered this function; name and message are valid during
                // the call.
                unsafe {
                    deliver(
                        handle,
                        &group,
                        message.nodeid,
                        message.pid,
                        data.cast(),
                        len,
                    )
                };
            }
        }
        CpgEvent::Confchg {
            group,
            members,
            left,
            joined,
        } => {
            if let Some(change) = callbacks.cpg_confchg_fn {
                let group = name(group);
                // Convert the three lists to C arrays on the stack. A heap allocation would leak if
                // the callback never returned.
                let mut lists = [[ZERO_ADDRESS; MEMBERS_MAX]; 3];
                for (to, from) in lists.iter_mut().zip([members, left, joined]) {
                    for (to, from) in to.iter_mut().zip(from) {
                        *to = address(from);
                    }
                }
                let len = |list: &[CpgAddress]| list.len().min(MEMBERS_MAX);
                // SAFETY: as above.
                unsafe {
                    change(
                        handle,
                        &group,
                        lists[0].as_ptr(),
                        len(members),
                        lists[1].as_ptr(),
                        len(left),
                        lists[2].as_ptr(),
                        len(joined),
                    )
                };
            }
        }
        CpgEvent::TotemConfchg { ring, nodes } => {
            if let Some(change) = callbacks.cpg_totem_confchg_fn {
                let ring = cpg_ring_id {
                    nodeid: ring.nodeid,
                    seq: ring.seq,
                };
                // SAFETY: as above.
                unsafe { change(handle, ring, nodes.len() as u32, nodes.as_ptr()) };
            }
        }
        // A fragment has been stored, and its message is not complete yet.
        CpgEvent::Fragment => {}
    }
}

/// Converts a group's name, which must have at most 128 bytes, to the C type.
pub(super) fn name(bytes: &[u8]) -> cpg_name {
    let mut value = [0; CPG_MAX_NAME_LENGTH];
    for (to, from) in value.iter_mut().zip(bytes) {
        *to = *from as c_char;
    }
    cpg_name {
        length: bytes.len() as u32,
        value,
    }
}

/// Converts a group member, as the daemon sends it, to the C type.
pub(super) fn address(member: &CpgAddress) -> cpg_address {
    cpg_address {
        nodeid: member.nodeid.get(),
        pid: member.pid.get(),
        reason: member.reason.get(),
    }
}
