//! Owns the heap buffers in which dispatches receive large messages.
//!
//! A buffer must outlive the callback that reads it, including the destructors that run when the
//! callback throws or its thread is cancelled. The dispatch cannot free the buffer then, because
//! its frames must have no destructors (see [`quorate_ffi`]). The session cannot own the buffer
//! either, because the callback may finalize the session.
//!
//! So the process owns the buffers and lends them out. Each loan records the stack address of the
//! borrowing dispatch. A dispatch that returns frees its buffer. A dispatch that was left in any
//! other way is known to be over once another borrower occupies that address, and its buffer is
//! freed then. A loop that catches exceptions, or a series of threads that reuse a stack, therefore
//! keeps only one buffer.
//!
//! Coroutines that copy their stacks, such as Python's greenlets, can have several live dispatches
//! at one address. To protect coroutines that dispatch different handles, a borrower never frees
//! the buffer of another open handle.

use std::ptr::{self, NonNull};

use quorate_client::raw::{CpgBuffer, CpgSmallBuffer};
use quorate_ffi::Mutex;

use crate::handles::try_box;
use crate::per_process::PerProcess;

static LOANS: PerProcess<Mutex<Vec<Loan>>> =
    PerProcess::new(Mutex::new(Vec::new()), || Mutex::new(Vec::new()));

/// Identifies a `cpg_dispatch` call that borrows a heap buffer for a large message. It consists of
/// the call's handle, and the address of the call's own small receive buffer on the stack.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Borrower {
    handle: u64,
    address: usize,
}

impl Borrower {
    pub(super) fn new(handle: u64, buffer: &CpgSmallBuffer) -> Self {
        let address = ptr::from_ref(buffer).addr();
        Self { handle, address }
    }

    /// Returns whether the `cpg_dispatch` call `earlier` is known to be over, because this call
    /// occupies the same stack memory. Returns false if `earlier` has another handle that is still
    /// open, because it may then be a suspended coroutine.
    fn replaces(self, earlier: Self, is_open: fn(u64) -> bool) -> bool {
        let overlaps = self.address.abs_diff(earlier.address) < size_of::<CpgSmallBuffer>();
        overlaps && (self.handle == earlier.handle || !is_open(earlier.handle))
    }
}

struct Loan {
    borrower: Borrower,
    /// The heap buffer that is lent to a `cpg_dispatch` call for a large message. It is a raw
    /// pointer, because the loan may move while the borrower uses the buffer. Moving a `Box` would
    /// invalidate the borrower's reference.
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

/// Lends a new heap buffer for a large message to the `cpg_dispatch` call `borrower`, or returns
/// `None` if allocation fails. First frees the buffers of abandoned calls whose stack memory
/// `borrower` now occupies. `is_open` tells whether a handle is open. Needs the guard, which blocks
/// signals and cancellation.
///
/// # Safety
///
/// The borrower's small buffer must not move while the result is in use.
pub(super) unsafe fn borrow<'a>(
    borrower: Borrower,
    is_open: fn(u64) -> bool,
) -> Option<&'a mut CpgBuffer> {
    let mut loans = LOANS.get().ok()?.lock();
    loans.retain(|loan| !borrower.replaces(loan.borrower, is_open));
    loans.try_reserve(1).ok()?;
    let mut buffer = NonNull::from(Box::leak(try_box(CpgBuffer::new()).ok()?));
    loans.push(Loan { borrower, buffer });
    // SAFETY: only a borrower with an overlapping small buffer can end this loan, and two live
    // variables never overlap.
    Some(unsafe { buffer.as_mut() })
}

/// Frees the heap buffer that `borrow` has lent to a `cpg_dispatch` call. Needs the guard, which
/// blocks signals and cancellation.
///
/// # Safety
///
/// The buffer must no longer be in use.
pub(super) unsafe fn free(borrower: Borrower) {
    let Ok(loans) = LOANS.get() else { return };
    let mut loans = loans.lock();
    loans.retain(|loan| loan.borrower != borrower);
    // The library may be unloaded next, so even the empty list is freed.
    if loans.is_empty() {
        *loans = Vec::new();
    }
}
