//! A cache of decoded events, which a dispatch can deliver without entering the guard again.
//!
//! The [guard](crate::guard)'s two system calls take several times as long as a small event. So
//! when a dispatch takes an event and finds more events queued, it copies and decodes these events
//! too, while it is still inside the guard. The copies are the batch.
//!
//! # Offers and claims
//!
//! Other threads and forked processes may dispatch the same connection, and each event must be
//! delivered once. The copied events therefore stay in the connection's queue. An [`Offer`] is the
//! connection's permission to deliver the copies. Before each callback, the dispatch *claims* the
//! next offered event: it marks the event as taken, by an atomic update of a word that all these
//! threads and processes share. A claim needs no lock and no system call, and hence no guard.
//!
//! A dispatch that cannot use the batch takes the events from the connection, one by one. The
//! connection then first withdraws the offer, so that further claims fail, and removes the claimed
//! events from its queue.
//!
//! The last queued event is never in a batch. The descriptor that the program polls must be
//! readable exactly while an event is queued, so whoever takes the last event must also read the
//! daemon's notification bytes from the socket. A claim cannot do that.
//!
//! # Lifetime of the copies
//!
//! A callback may finalize its handle and go on reading its event. So the batch is not part of the
//! session: each library has one batch, in static memory. A dispatch counts as a reader of the
//! batch until its callback returns, and the batch is refilled only while there is no reader. A
//! thread that finds the batch in use never waits, but does without the batch.
//!
//! A reader that leaves its callback by `longjmp`, an exception or cancellation stays counted for
//! ever, because the program's destructors may still read the event. The batch is then never
//! refilled, which makes later dispatches slower but loses no event.

use crate::sync::{AtomicU32, AtomicU64, Ordering::*, const_fn};
use quorate_client::raw::{Connection, Offer};
use std::cell::UnsafeCell;
use std::mem::{MaybeUninit, needs_drop};

/// The number of bytes for the copied events, chosen to fit into a CPU's L2 cache.
const BUFFER_SIZE: usize = if cfg!(loom) { 64 } else { 64 << 10 };

/// The bit of `lock_word` that is set while a thread changes the batch.
const WRITER: u32 = 1 << 31;

/// No handle has this value.
const NO_HANDLE: u64 = 0;

/// The events that one handle will deliver next.
pub(crate) struct Batch<E> {
    /// A reader-writer lock for which nobody waits: the number of readers, plus [`WRITER`].
    lock_word: AtomicU32,
    /// The handle that the events belong to, or [`NO_HANDLE`] if no event can be claimed.
    handle: AtomicU64,
    offer: UnsafeCell<Option<Offer>>,
    /// The decoded events, by their index in the offer. They point into `buffer`.
    events: UnsafeCell<[MaybeUninit<E>; Offer::MAX_EVENTS]>,
    buffer: UnsafeCell<AlignedBuffer>,
}

#[repr(align(8))]
struct AlignedBuffer([u8; BUFFER_SIZE]);

// SAFETY: `lock_word` gives a writer exclusive access, and only one reader can claim each event.
// Any thread that dispatches a handle may run the handle's callbacks.
unsafe impl<E> Sync for Batch<E> {}

impl<E> Batch<E> {
    const_fn! {
        pub(crate) const fn new() -> Self {
            assert!(!needs_drop::<E>());
            Self {
                lock_word: AtomicU32::new(0),
                handle: AtomicU64::new(NO_HANDLE),
                offer: UnsafeCell::new(None),
                events: UnsafeCell::new([const { MaybeUninit::uninit() }; Offer::MAX_EVENTS]),
                buffer: UnsafeCell::new(AlignedBuffer([0; BUFFER_SIZE])),
            }
        }
    }

    /// Claims the handle's next event and passes it to `call_back`. Returns false if the batch does
    /// not contain that event, or if another thread is changing the batch. Needs no guard.
    ///
    /// # Safety
    ///
    /// `call_back` must not keep the event's references, although their type permits that.
    #[inline(always)]
    pub(crate) unsafe fn deliver(&self, handle: u64, call_back: impl Fn(E) + Copy) -> bool {
        if self.handle.load(Relaxed) != handle {
            return false;
        }
        let has_writer = self.lock_word.fetch_add(1, Acquire) & WRITER != 0;
        let event = if has_writer {
            None
        } else {
            // SAFETY: this thread is a reader.
            unsafe { self.claim(handle) }
        };
        let has_event = event.is_some();
        if let Some(event) = event {
            call_back(event);
        }
        self.lock_word.fetch_sub(1, Release);
        has_event
    }

    /// Takes the next offered event, unless the offer is used up, withdrawn or for another handle.
    ///
    /// # Safety
    ///
    /// The caller must be counted as a reader.
    #[inline(always)]
    unsafe fn claim(&self, handle: u64) -> Option<E> {
        // The batch may have been refilled for another handle before this reader was counted.
        if self.handle.load(Relaxed) != handle {
            return None;
        }
        // SAFETY: nobody writes while there is a reader.
        let (offer, events) = unsafe { (&*self.offer.get(), &*self.events.get()) };
        let Some(index) = offer.as_ref()?.claim() else {
            self.handle.store(NO_HANDLE, Relaxed);
            return None;
        };
        // SAFETY: each offered event was written, and only one claim returns its index.
        Some(unsafe { events.get(index)?.assume_init_read() })
    }

    /// Fills the batch with the connection's next events, up to the first event that `decode`
    /// rejects. Does nothing while the batch is in use. Needs the guard.
    ///
    /// # Safety
    ///
    /// `decode` must not store a reference to the bytes anywhere but in its result. The next fill
    /// overwrites the bytes, although their lifetime is `'static`.
    pub(crate) unsafe fn fill(
        &'static self,
        handle: u64,
        connection: &Connection,
        decode: impl Fn(&'static mut [u8]) -> Option<E>,
    ) {
        self.replace_if_unused(handle, || {
            // SAFETY: this thread is the writer, and no earlier event is in use.
            let (events, buffer) = unsafe { (&mut *self.events.get(), &mut *self.buffer.get()) };
            let mut slots = events.iter_mut();
            connection.offer_events(&mut buffer.0[..BUFFER_SIZE], |bytes| {
                let (Some(slot), Some(event)) = (slots.next(), decode(bytes)) else {
                    return false;
                };
                slot.write(event);
                true
            })
        });
    }

    /// Drops the offer of a closed connection, because the offer keeps the connection's shared
    /// state allocated. Does nothing while the batch is in use. Needs the guard.
    pub(crate) fn clear(&self) {
        self.replace_if_unused(NO_HANDLE, || None);
    }

    /// Replaces the offer with the result of `new_offer`, which runs with exclusive access.
    ///
    /// Does nothing if the batch has a reader, a writer or an event that can still be claimed.
    /// Without the last condition, two handles that are dispatched alternately would each copy a
    /// whole batch for every event.
    fn replace_if_unused(&self, handle: u64, new_offer: impl FnOnce() -> Option<Offer>) {
        let locked = self.lock_word.compare_exchange(0, WRITER, Acquire, Relaxed);
        if locked.is_err() {
            return;
        }
        // SAFETY: this thread is the writer.
        let offer = unsafe { &mut *self.offer.get() };
        if !offer.as_ref().is_some_and(Offer::is_open) {
            *offer = new_offer();
            let owner = if offer.is_some() { handle } else { NO_HANDLE };
            self.handle.store(owner, Relaxed);
        }
        self.lock_word.fetch_sub(WRITER, Release);
    }
}
