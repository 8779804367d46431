//! Frees a value if its thread exits or is cancelled during a wait.
//!
//! Frames outside of the guard must have no destructors, so a pthreads cleanup handler drops the
//! value instead.

use crate::catch_panic;
use std::alloc::{Layout, alloc};
use std::ffi::{c_int, c_void};
use std::mem::{self, MaybeUninit};
use std::ptr;

/// The C library's record of a handler (`struct _pthread_cleanup_buffer`): four words in glibc, and
/// three in musl.
type Record = MaybeUninit<[usize; 4]>;

unsafe extern "C-unwind" {
    fn _pthread_cleanup_push(
        record: *mut Record,
        handler: extern "C" fn(*mut c_void),
        argument: *mut c_void,
    );
    fn _pthread_cleanup_pop(record: *mut Record, execute: c_int);
}

/// An optional heap value that a function keeps from one step to the next.
///
/// A cleanup handler drops the value if the thread exits or is cancelled between the steps. A
/// `longjmp` leaks the value, and an exception leaks it until the thread exits.
///
/// The box must be empty during a callback: glibc would drop the value before the callback's
/// destructors run.
///
/// The box has no destructor, so its owner must call [`Self::clear`] or [`Self::release`]. Except
/// for `release`, the methods must be called within [`catch_panic`].
#[derive(Debug)]
pub struct CleanupBox<T>(*mut Registered<T>);

/// The value, and the record of the handler that drops it.
///
/// Both are on the heap, because an exception that leaves the function does not unregister the
/// record. The C library still runs the handler when the thread exits.
struct Registered<T> {
    record: Record,
    value: T,
}

impl<T> CleanupBox<T> {
    /// Creates an empty box, without allocating.
    pub const fn none() -> Self {
        Self(ptr::null_mut())
    }

    /// Returns the value, unless the box is empty.
    pub fn get(&mut self) -> Option<&mut T> {
        // SAFETY: the pointer is NULL, or valid until `clear` resets it.
        unsafe { self.0.as_mut() }.map(|registered| &mut registered.value)
    }

    /// Replaces the value, and returns the new value. Returns `None` if allocation fails.
    pub fn insert(&mut self, value: T) -> Option<&mut T> {
        self.clear();
        // SAFETY: the record makes the size more than zero.
        let registered = unsafe { alloc(Layout::new::<Registered<T>>()) }.cast::<Registered<T>>();
        if registered.is_null() {
            return None;
        }
        let record = Record::uninit();
        // SAFETY: a fresh allocation of this type, which is valid until `clean_up` drops it.
        unsafe {
            registered.write(Registered { record, value });
            _pthread_cleanup_push(
                &raw mut (*registered).record,
                clean_up::<T>,
                registered.cast(),
            );
        }
        self.0 = registered;
        self.get()
    }

    /// Drops the value, and unregisters the cleanup handler.
    pub fn clear(&mut self) {
        let registered = mem::replace(&mut self.0, ptr::null_mut());
        if !registered.is_null() {
            // SAFETY: this handler is the thread's most recent handler, because each wait has
            // removed the handlers that it registered.
            unsafe {
                _pthread_cleanup_pop(&raw mut (*registered).record, 0);
                drop(Box::from_raw(registered));
            }
        }
    }

    /// Enters the guard and calls [`Self::clear`]. Use this after the function's last step.
    #[inline(always)]
    pub fn release(&mut self) {
        if !self.0.is_null() {
            let _ = catch_panic(|| self.clear());
        }
    }
}

impl<T> Default for CleanupBox<T> {
    fn default() -> Self {
        Self::none()
    }
}

extern "C" fn clean_up<T>(registered: *mut c_void) {
    // SAFETY: `insert` allocated the pointer with the layout of a box. The thread has left the
    // function, so no further step uses the value.
    let _ = catch_panic(|| drop(unsafe { Box::from_raw(registered.cast::<Registered<T>>()) }));
}
