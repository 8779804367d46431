//! Lends dispatches their buffers for large messages.
//!
//! A buffer must outlive the callback that reads it, including the destructors that run when the
//! callback throws or its thread is cancelled. The dispatch cannot free the buffer then, because
//! its frames may have no destructor (see [`quorate_ffi`]). Nor can the session, which the callback
//! may finalize.
//!
//! So the process owns the buffers, and records where on a stack each borrower is. A dispatch that
//! returns frees its buffer. A dispatch that was left in any other way is over once another
//! borrower occupies its place, and its buffer is freed then. A loop that catches exceptions, or a
//! series of threads that reuse a stack, therefore keeps only one buffer.
//!
//! Coroutines that copy their stacks, such as Python's greenlets, take turns at one place. To spare
//! those that serve different handles, a borrower does not end the loan of another open handle.

use std::ptr::{self, NonNull};

use quorate_client::raw::{CpgBuffer, CpgSmallBuffer};
use quorate_ffi::Mutex;

use crate::handles::try_box;
use crate::per_process::PerProcess;

static LOANS: PerProcess<Mutex<Vec<Loan>>> =
    PerProcess::new(Mutex::new(Vec::new()), || Mutex::new(Vec::new()));

/// Identifies a dispatch by its handle, and by the address of its small buffer on the stack.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Borrower {
    handle: u64,
    place: usize,
}

impl Borrower {
    pub(super) fn new(handle: u64, buffer: &CpgSmallBuffer) -> Self {
        let place = ptr::from_ref(buffer).addr();
        Self { handle, place }
    }

    /// Whether this dispatch shows that the `earlier` one has been left.
    fn replaces(self, earlier: Self, is_open: fn(u64) -> bool) -> bool {
        let overlaps = self.place.abs_diff(earlier.place) < size_of::<CpgSmallBuffer>();
        overlaps && (self.handle == earlier.handle || !is_open(earlier.handle))
    }
}

struct Loan {
    borrower: Borrower,
    /// Not a box, because the list of loans moves while the borrower uses the buffer.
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

/// Returns a new buffer, or `None` if memory is out. `is_open` tests a handle. Needs the guard.
///
/// # Safety
///
/// The borrower's small buffer must stay in its place for as long as the result is in use.
pub(super) unsafe fn borrow<'a>(
    borrower: Borrower,
    is_open: fn(u64) -> bool,
) -> Option<&'a mut CpgBuffer> {
    let mut loans = LOANS.get().ok()?.lock();
    loans.retain(|loan| !borrower.replaces(loan.borrower, is_open));
    loans.try_reserve(1).ok()?;
    let mut buffer = NonNull::from(Box::leak(try_box(CpgBuffer::new()).ok()?));
    loans.push(Loan { borrower, buffer });
    // SAFETY: two variables that exist do not overlap, so nobody else ends this loan meanwhile.
    Some(unsafe { buffer.as_mut() })
}

/// Frees the borrower's buffer. Needs the guard.
///
/// # Safety
///
/// The buffer must no longer be in use.
pub(super) unsafe fn give_back(borrower: Borrower) {
    let Ok(loans) = LOANS.get() else { return };
    let mut loans = loans.lock();
    loans.retain(|loan| loan.borrower != borrower);
    // The library may be unloaded next, so even the empty list is freed.
    if loans.is_empty() {
        *loans = Vec::new();
    }
}
