//! What libcpg adds to the layer of all client libraries: its callbacks, events and large messages.

use super::loans::{self, Borrower};
use super::replacement::Replacement;
use super::types::{CPG_MAX_NAME_LENGTH, cpg_address, cpg_model_v1_data, cpg_name, cpg_ring_id};
use crate::session::{self, Service, Sessions};
use libc::c_char;
use quorate_client::raw::{
    Call, CallbackSet, Connection, CpgAddress, CpgBuffer, CpgEvent, CpgFragments, CpgSmallBuffer,
    DaemonService, Link, Resumable, Taken,
};
use quorate_client::{Cpg, Error, process};
use quorate_ffi::catch_panic;
use std::mem::MaybeUninit;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The most members that the daemon sends.
const MEMBERS_MAX: usize = 384;

const NOBODY: cpg_address = cpg_address {
    nodeid: 0,
    pid: 0,
    reason: 0,
};

/// libcpg.
pub(super) struct LibCpg;

pub(super) type Session = session::Session<LibCpg>;

/// The state of a session.
pub(super) struct State {
    /// Locked from taking an event until its fragment is stored, so that threads keep their order.
    fragments: Mutex<CpgFragments>,
    /// The group that was joined last.
    group: Mutex<Option<cpg_name>>,
    pub(super) sender: Sender,
    pub(super) replacement: Replacement,
    /// The process that has connected.
    generation: u32,
}

impl Default for State {
    fn default() -> Self {
        Self {
            fragments: Mutex::default(),
            group: Mutex::default(),
            sender: Sender::default(),
            replacement: Replacement::default(),
            generation: process::generation(),
        }
    }
}

/// The thread that sends a message in fragments, or 0. Receivers can't tell the fragments of two messages of a process
/// apart.
#[derive(Debug, Default)]
pub(super) struct Sender(AtomicU64);

impl Sender {
    /// Whether it is the calling thread's turn.
    pub(super) fn enter(&self) -> bool {
        let (me, sender) = (Self::this_thread(), self.0.load(Ordering::Relaxed));
        // A thread that has left its call by a jump still has its turn; a forked child inherits the turn of a thread of
        // its parent.
        let is_free = sender == 0 || sender == me || sender >> GENERATION != me >> GENERATION;
        let (ok, fail) = (Ordering::Acquire, Ordering::Relaxed);
        is_free && self.0.compare_exchange(sender, me, ok, fail).is_ok()
    }

    pub(super) fn leave(&self) {
        self.0.store(0, Ordering::Release);
    }

    fn this_thread() -> u64 {
        process::this_thread() as u64 | u64::from(process::generation()) << GENERATION
    }
}

/// The bit where the process's generation starts. Addresses of threads have 47 bits.
const GENERATION: u32 = 48;

impl State {
    /// `None` in a forked child that may have inherited the locked mutex.
    fn lock<'a, T>(&self, mutex: &'a Mutex<T>) -> Option<MutexGuard<'a, T>> {
        if self.generation == process::generation() {
            Some(mutex.lock().unwrap_or_else(PoisonError::into_inner))
        } else {
            mutex.try_lock().ok()
        }
    }

    pub(super) fn group(&self) -> Option<cpg_name> {
        *self.lock(&self.group)?
    }

    pub(super) fn set_group(&self, group: &[u8]) {
        if let Some(mut joined) = self.lock(&self.group) {
            *joined = Some(name(group));
        }
    }
}

impl Service for LibCpg {
    type Client<L: Link> = Cpg<L>;
    type Callbacks = cpg_model_v1_data;
    /// A large event is in a borrowed buffer, which must be given back after the callback.
    /// The event is always initialized. `MaybeUninit` only permits [`Self::call_back`] to free the
    /// memory to which its own argument refers.
    type Event<'a> = (MaybeUninit<CpgEvent<'a>>, Option<Borrower>);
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
        // A forked child can do without the fragments: it misses those that its parent takes anyway.
        let mut locked = session.state.lock(&session.state.fragments);
        let mut none = CpgFragments::new();
        let fragments = locked.as_deref_mut().unwrap_or(&mut none);
        let borrower = Borrower::new(handle, buffer);
        let mut loan = None;
        let large_buffer = || {
            loan = Some(borrower);
            // SAFETY: the small buffer stays in its place while the event is in use.
            unsafe { loans::borrow(borrower, Session::exists) }
        };
        let call = Call::new();
        let cpg = Cpg::from(Resumable::new(Self::event_connection(session), &call));
        let taken = cpg.try_next_small_event(buffer, large_buffer, fragments);
        if loan.is_some() && !matches!(taken, Ok(Taken::Event(_))) {
            // SAFETY: no event refers to the buffer.
            unsafe { loans::give_back(borrower) };
        }
        Ok(taken?.map(|event| (MaybeUninit::new(event), loan)))
    }

    fn decode_ahead(bytes: &mut [u8]) -> Option<Self::Event<'_>> {
        Some((MaybeUninit::new(CpgBuffer::decode_ahead(bytes)?), None))
    }

    fn call_back(handle: u64, callbacks: &cpg_model_v1_data, (event, loan): Self::Event<'_>) {
        // SAFETY: both functions above initialize the event.
        run_callback(handle, callbacks, unsafe { event.assume_init() });
        if let Some(borrower) = loan {
            // SAFETY: the callback has returned, so the event is no longer in use.
            let _ = catch_panic(|| unsafe { loans::give_back(borrower) });
        }
    }
}

#[inline(always)]
fn run_callback(handle: u64, callbacks: &cpg_model_v1_data, event: CpgEvent<'_>) {
    match event {
        CpgEvent::Deliver(message) => {
            if let Some(deliver) = callbacks.cpg_deliver_fn {
                let group = name(message.group);
                let (data, len) = (message.data.as_mut_ptr(), message.data.len());
                // SAFETY: the program registered this function; name and message are valid while it runs.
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
                let mut lists = [[NOBODY; MEMBERS_MAX]; 3];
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
        CpgEvent::Fragment => {}
    }
}

/// A name of at most 128 bytes.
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

pub(super) fn address(member: &CpgAddress) -> cpg_address {
    cpg_address {
        nodeid: member.nodeid.get(),
        pid: member.pid.get(),
        reason: member.reason.get(),
    }
}
