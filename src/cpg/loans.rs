//! Owns the heap buffers in which `cpg_dispatch` calls receive large messages.
//!
//! Each dispatch has a *small buffer* of about 8 KiB on its stack. A larger message needs a buffer
//! on the heap, which must outlive the callback that reads it, including the destructors that run
//! when the callback throws or its thread is cancelled. The dispatch cannot free the buffer then,
//! because its frames must have no destructors (see [`quorate_ffi`]). The session cannot own the
//! buffer either, because the callback may finalize the session.
//!
//! So the process owns the buffers and lends them out. Each *loan* records its *borrower*: the
//! dispatch's handle, and the address of its small buffer. A dispatch whose callback returns gives
//! its heap buffer back. A dispatch that was left in any other way is taken to be over once another
//! borrower occupies that address, and its buffer is freed then. A loop that catches exceptions, or
//! a series of threads that reuse a stack, therefore keeps only one buffer:
//!
//! ```text
//! dispatch at address A   borrows buffer 1; the callback throws, so the loan remains
//! dispatch at address A   frees buffer 1, borrows buffer 2; the callback returns; gives it back
//! ```
//!
//! On ordinary stacks, two live dispatches never share an address. Coroutines that copy their
//! stacks, such as Python's greenlets, are the exception. To protect coroutines that dispatch
//! different handles, a borrower never frees the buffer of another open handle. The rest is up to
//! the program: while such a coroutine is suspended in a callback that still needs its message, the
//! handle must stay open and no other coroutine may dispatch it. See `docs/differences.md`.
//!
//! Freeing a buffer needs the guard, whose system calls cost more than copying 9,000 bytes. So one
//! buffer that was given back stays as the *spare*, until the next loan, `cpg_finalize` or `dlclose`.

use std::mem::ManuallyDrop;
use std::ptr::{self, NonNull};
use std::sync::atomic::{AtomicU64, Ordering::*};

use quorate_client::raw::{CpgBuffer, CpgSmallBuffer};
use quorate_ffi::{Mutex, catch_panic};

use crate::handles::try_box;
use crate::per_process::PerProcess;

/// The buffers that this process has lent, and has not freed yet.
static LOANS: PerProcess<Mutex<Vec<Loan>>> =
    PerProcess::new(Mutex::new(Vec::new()), || Mutex::new(Vec::new()));

/// The ticket of the spare buffer's last loan, or `NO_SPARE`.
static SPARE: AtomicU64 = AtomicU64::new(NO_SPARE);
const NO_SPARE: u64 = 0;

/// The number of a loan, which no other loan of this process or its ancestors has had. A dispatch
/// keeps no pointer to its loan, because another borrower may replace it during the callback.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Ticket(u64);

impl Ticket {
    fn new() -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(NO_SPARE + 1);
        Self(NEXT.fetch_add(1, Relaxed))
    }
}

/// Identifies a dispatch by its handle and the address of its small buffer.
#[derive(Clone, Copy)]
pub(super) struct Borrower {
    handle: u64,
    address: usize,
}

impl Borrower {
    pub(super) fn new(handle: u64, buffer: &CpgSmallBuffer) -> Self {
        let address = ptr::from_ref(buffer).addr();
        Self { handle, address }
    }

    /// Returns whether the dispatch `earlier` counts as over, because this dispatch occupies the
    /// same stack memory. A dispatch of another handle that is still open never does, because it
    /// may be a suspended coroutine.
    fn replaces(self, earlier: Self, is_open: fn(u64) -> bool) -> bool {
        let overlaps = self.address.abs_diff(earlier.address) < size_of::<CpgSmallBuffer>();
        overlaps && (self.handle == earlier.handle || !is_open(earlier.handle))
    }
}

/// A heap buffer and its borrower. Dropping the loan frees the buffer.
struct Loan {
    ticket: Ticket,
    borrower: Borrower,
    /// The buffer is held by a raw pointer, because the loan may move while the borrower uses the
    /// buffer. Moving a `Box` would invalidate the borrower's reference.
    buffer: NonNull<CpgBuffer>,
}

// SAFETY: another thread uses the pointer only after the loan has ended.
unsafe impl Send for Loan {}

impl Drop for Loan {
    fn drop(&mut self) {
        // SAFETY: the pointer came from a box, and its borrower no longer uses it.
        drop(unsafe { Box::from_raw(self.buffer.as_ptr()) });
    }
}

/// Frees the buffers of the dispatches that `borrower` replaces, and lends it the spare buffer or a
/// new one. Returns `None` if allocation fails. `is_open` tells whether a handle is open. Needs the
/// guard.
///
/// # Safety
///
/// The borrower's small buffer must not move while the result is in use.
pub(super) unsafe fn borrow<'a>(
    borrower: Borrower,
    is_open: fn(u64) -> bool,
) -> Option<(Ticket, &'a mut CpgBuffer)> {
    let mut loans = LOANS.get().ok()?.lock();
    let spare = take_spare();
    let spare = loans.extract_if(.., |loan| loan.ticket == spare).next();
    // Removing a loan from the list frees its buffer.
    loans.retain(|loan| !borrower.replaces(loan.borrower, is_open));
    loans.try_reserve(1).ok()?;
    let mut buffer = match spare {
        Some(loan) => ManuallyDrop::new(loan).buffer,
        None => NonNull::from(Box::leak(try_box(CpgBuffer::default()).ok()?)),
    };
    let ticket = Ticket::new();
    loans.push(Loan {
        ticket,
        borrower,
        buffer,
    });
    // SAFETY: the loan ends when this borrower calls `free` or `give_back`, or when a borrower with
    // an overlapping small buffer replaces it. On ordinary stacks, that overlap proves that this
    // borrower is over. Coroutines that copy their stacks can overlap while both are live.
    // `replaces` then spares the loan if the program keeps this handle open and dispatches it in no
    // other coroutine, which is the limit that the module's comment states.
    Some((ticket, unsafe { buffer.as_mut() }))
}

/// Frees the reassembled message in the buffer that `borrow` has lent with this ticket. Needs the
/// guard.
///
/// # Safety
///
/// The buffer must no longer be in use.
pub(super) unsafe fn shrink(ticket: Ticket) {
    let Ok(loans) = LOANS.get() else { return };
    if let Some(loan) = loans.lock().iter_mut().find(|loan| loan.ticket == ticket) {
        // SAFETY: the loan owns the buffer, and nobody else uses it.
        unsafe { loan.buffer.as_mut() }.shrink();
    }
}

/// Makes a buffer the spare one, unless there is one already, and returns whether it has done so.
/// Needs no guard.
///
/// # Safety
///
/// The buffer must no longer be in use.
#[inline(always)]
pub(super) unsafe fn give_back(ticket: Ticket) -> bool {
    let kept = SPARE.compare_exchange(NO_SPARE, ticket.0, AcqRel, Relaxed);
    kept.is_ok()
}

/// Frees the buffer that `borrow` has lent with this ticket. Needs the guard.
///
/// # Safety
///
/// The buffer must no longer be in use.
pub(super) unsafe fn free(ticket: Ticket) {
    let Ok(loans) = LOANS.get() else { return };
    let mut loans = loans.lock();
    loans.retain(|loan| loan.ticket != ticket);
    // The library may be unloaded next, so even the empty list is freed.
    if loans.is_empty() {
        *loans = Vec::new();
    }
}

/// Frees the spare buffer, if there is one. Enters the guard itself.
#[inline(always)]
pub(super) fn free_spare() {
    if SPARE.load(Relaxed) != NO_SPARE {
        // SAFETY: a buffer that was given back is not in use.
        let _ = catch_panic(|| unsafe { free(take_spare()) });
    }
}

fn take_spare() -> Ticket {
    Ticket(SPARE.swap(NO_SPARE, AcqRel))
}
