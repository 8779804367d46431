//! Decoded events of a backlog, which a dispatch can deliver without entering the guard again.
//!
//! The guard's two system calls take several times as long as a small event. So a guarded step that
//! finds a backlog copies and decodes the following events too, and the connection [offers](Offer)
//! them. They stay queued until they are claimed, so the batch is only a cache: a dispatch that
//! cannot use the batch takes the same events one by one.
//!
//! Each library has one batch, in static memory, which `finalize` cannot take from a callback. The
//! batch counts its readers, and is refilled only while it has none. Nobody ever waits for that. A
//! reader that leaves by a jump, an exception or cancellation stays counted, because its destructors
//! may still read the event. That only costs the process the speed of later batches.

use crate::sync::{AtomicU32, AtomicU64, Ordering, const_fn};
use quorate_client::raw::{Connection, Offer};
use std::cell::UnsafeCell;
use std::mem::{MaybeUninit, needs_drop};

/// The room for the events of a batch, in bytes. It fits into a CPU's L2 cache.
const ROOM: usize = if cfg!(loom) { 64 } else { 64 << 10 };

/// The bit of `users` that is set while a thread changes the batch.
const WRITER: u32 = 1 << 31;

/// No handle has this value.
const NO_HANDLE: u64 = 0;

/// The events that one handle will deliver next.
pub(crate) struct Batch<E> {
    /// The number of readers, and [`WRITER`].
    users: AtomicU32,
    /// The handle whose events may be unclaimed.
    handle: AtomicU64,
    offer: UnsafeCell<Option<Offer>>,
    /// One for each offered event. They point into `room`.
    events: UnsafeCell<[MaybeUninit<E>; Offer::MAX_EVENTS]>,
    room: UnsafeCell<Room>,
}

#[repr(align(8))]
struct Room([u8; ROOM]);

// SAFETY: `users` excludes a writer from all others, and an event goes to one reader. Any thread
// that dispatches a handle may run its callbacks.
unsafe impl<E> Sync for Batch<E> {}

impl<E> Batch<E> {
    const_fn! {
        pub(crate) const fn new() -> Self {
            assert!(!needs_drop::<E>());
            Self {
                users: AtomicU32::new(0),
                handle: AtomicU64::new(NO_HANDLE),
                offer: UnsafeCell::new(None),
                events: UnsafeCell::new([const { MaybeUninit::uninit() }; Offer::MAX_EVENTS]),
                room: UnsafeCell::new(Room([0; ROOM])),
            }
        }
    }

    /// Passes the handle's next event to `call_back`; false if the batch does not have that event.
    /// Needs no guard.
    ///
    /// # Safety
    ///
    /// `call_back` must not keep the event's references, although their type permits that.
    #[inline(always)]
    pub(crate) unsafe fn deliver(&self, handle: u64, call_back: impl Fn(E) + Copy) -> bool {
        if self.handle.load(Ordering::Relaxed) != handle {
            return false;
        }
        let has_writer = self.users.fetch_add(1, Ordering::Acquire) & WRITER != 0;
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
        self.users.fetch_sub(1, Ordering::Release);
        has_event
    }

    /// # Safety
    ///
    /// The caller must be counted as a reader.
    #[inline(always)]
    unsafe fn claim(&self, handle: u64) -> Option<E> {
        // The batch may have been refilled for another handle before this reader was counted.
        if self.handle.load(Ordering::Relaxed) != handle {
            return None;
        }
        // SAFETY: nobody writes while there is a reader.
        let (offer, events) = unsafe { (&*self.offer.get(), &*self.events.get()) };
        let Some(index) = offer.as_ref()?.claim() else {
            self.handle.store(NO_HANDLE, Ordering::Relaxed);
            return None;
        };
        // SAFETY: each offered event was written, and only one claim returns its index.
        Some(unsafe { events.get(index)?.assume_init_read() })
    }

    /// Fills the batch with the connection's next events, up to the first one that `decode` rejects.
    /// Does nothing while the batch is in use. Needs the guard.
    ///
    /// # Safety
    ///
    /// `decode` must keep its argument only in its result.
    pub(crate) unsafe fn fill(
        &'static self,
        handle: u64,
        connection: &Connection,
        decode: impl Fn(&'static mut [u8]) -> Option<E>,
    ) {
        self.replace_if_unused(handle, || {
            // SAFETY: this thread is the writer, and no earlier event is in use.
            let (events, room) = unsafe { (&mut *self.events.get(), &mut *self.room.get()) };
            let mut places = events.iter_mut();
            connection.offer_events(&mut room.0[..ROOM], |bytes| {
                let (Some(place), Some(event)) = (places.next(), decode(bytes)) else {
                    return false;
                };
                place.write(event);
                true
            })
        });
    }

    /// Frees what the batch keeps of a connection that was closed. Needs the guard.
    pub(crate) fn clear(&self) {
        self.replace_if_unused(NO_HANDLE, || None);
    }

    /// Runs `new_offer` as the writer. An open offer stays, because two handles that take turns
    /// would otherwise each copy a whole batch for every event.
    fn replace_if_unused(&self, handle: u64, new_offer: impl FnOnce() -> Option<Offer>) {
        let entered = self
            .users
            .compare_exchange(0, WRITER, Ordering::Acquire, Ordering::Relaxed);
        if entered.is_err() {
            return;
        }
        // SAFETY: this thread is the writer.
        let offer = unsafe { &mut *self.offer.get() };
        if !offer.as_ref().is_some_and(Offer::is_open) {
            *offer = new_offer();
            let owner = if offer.is_some() { handle } else { NO_HANDLE };
            self.handle.store(owner, Ordering::Relaxed);
        }
        self.users.fetch_sub(WRITER, Ordering::Release);
    }
}
