//! Lends dispatches their buffers for large messages.
//!
//! A buffer must outlive the callback that reads it, including the destructors that run when the
//! callback throws or its thread is cancelled. The dispatch cannot free the buffer then, because
//! its frames may have no destructor (see [`quorate_ffi`]). Nor can the session, which the callback
//! may finalize.
//!
//! So the process owns the buffers, and records where on a stack each borrower is. A dispatch that
//! returns gives its buffer back. One that was left in any other way is over once another
//! borrower occupies its place, and its buffer is freed then. A loop that catches exceptions, or a
//! series of threads that reuse a stack, therefore keeps one buffer.
//!
//! Coroutines that copy their stacks, such as Python's greenlets, take turns at one place. To spare
//! those that serve different handles, a borrower does not end the loan of another open handle.

use std::ops::Range;
use std::ptr::{self, NonNull};

use quorate_client::raw::CpgBuffer;
use quorate_ffi::Mutex;

use super::service::Session;
use crate::per_process::PerProcess;

static LOANS: PerProcess<Mutex<Vec<Loan>>> =
    PerProcess::new(Mutex::new(Vec::new()), || Mutex::new(Vec::new()));

struct Loan {
    handle: u64,
    /// The addresses of a variable of the dispatch.
    place: Range<usize>,
    /// From a box.
    buffer: NonNull<CpgBuffer>,
}

// SAFETY: another thread uses the pointer only after the borrower has ended.
unsafe impl Send for Loan {}

impl Loan {
    /// Whether a dispatch of `handle` at `place` shows that this loan's dispatch has been left.
    fn is_ended_by(&self, handle: u64, place: &Range<usize>) -> bool {
        let overlaps = self.place.start < place.end && place.start < self.place.end;
        overlaps && (self.handle == handle || !Session::exists(self.handle))
    }

    /// # Safety
    ///
    /// The borrower must no longer use the buffer.
    unsafe fn end(self) -> Box<CpgBuffer> {
        // SAFETY: the pointer came from a box, and by the contract it has no other user.
        unsafe { Box::from_raw(self.buffer.as_ptr()) }
    }
}

/// The addresses that a variable occupies.
pub(super) fn place_of<T>(variable: &T) -> Range<usize> {
    let start = ptr::from_ref(variable).addr();
    start..start + size_of::<T>()
}

/// A dispatch's buffer, if it has one. It has no destructor.
#[derive(Default)]
pub(super) struct Borrowed(Option<NonNull<CpgBuffer>>);

impl Borrowed {
    #[inline(always)]
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Returns the buffer, which `new` provides at first; `None` if memory is out.
    ///
    /// # Safety
    ///
    /// `place` must be that of a variable which contains `self`, and does not move until
    /// [`Self::give_back`].
    pub(super) unsafe fn get_or_borrow(
        &mut self,
        handle: u64,
        place: Range<usize>,
        new: impl FnOnce() -> Option<Box<CpgBuffer>>,
    ) -> Option<&mut CpgBuffer> {
        if self.0.is_none() {
            let mut loans = LOANS.get().ok()?.lock();
            let is_over = |loan: &Loan| loan.is_ended_by(handle, &place);
            while let Some(index) = loans.iter().position(is_over) {
                // SAFETY: two variables that exist do not overlap, so that borrower is gone.
                drop(unsafe { loans.swap_remove(index).end() });
            }
            loans.try_reserve(1).ok()?;
            let buffer = NonNull::from(Box::leak(new()?));
            loans.push(Loan {
                handle,
                place,
                buffer,
            });
            self.0 = Some(buffer);
        }
        // SAFETY: the loan lasts while `self` is in its place, and only `self` uses the buffer.
        Some(unsafe { self.0?.as_mut() })
    }

    /// Ends the loan. `None` also in a child that was forked during it.
    pub(super) fn give_back(&mut self) -> Option<Box<CpgBuffer>> {
        let buffer = self.0.take()?;
        let mut loans = LOANS.get().ok()?.lock();
        let index = loans.iter().position(|loan| loan.buffer == buffer)?;
        let loan = loans.swap_remove(index);
        if loans.is_empty() {
            // The library may be unloaded next.
            *loans = Vec::new();
        }
        // SAFETY: `self` has forgotten the buffer.
        Some(unsafe { loan.end() })
    }
}
