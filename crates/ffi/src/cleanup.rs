//! Cleanup handlers of the C library, instead of destructors, which a thread must not leave behind.

use crate::catch_panic;
use std::alloc::{Layout, alloc};
use std::ffi::{c_int, c_void};
use std::mem::{self, MaybeUninit};
use std::ptr;

/// The C library's record of a handler (`struct _pthread_cleanup_buffer`): four words, or three in musl.
type Record = MaybeUninit<[usize; 4]>;

unsafe extern "C-unwind" {
    fn _pthread_cleanup_push(
        record: *mut Record,
        handler: extern "C" fn(*mut c_void),
        argument: *mut c_void,
    );
    fn _pthread_cleanup_pop(record: *mut Record, execute: c_int);
}

/// A value that a function keeps from one step to the next. If the thread exits or is cancelled meanwhile, it is
/// dropped; a jump leaks it, and so does an exception until the thread exits.
///
/// It must not be kept during a callback: glibc would drop the value before the callback's destructors run.
///
/// It has no destructor itself. Apart from those that release it, its functions must be called within [`catch_panic`].
#[derive(Debug)]
pub struct Kept<T>(*mut Registered<T>);

/// The value, and the record of the handler that drops it.
///
/// On the heap, because an exception that leaves the function does not remove the record: the C library
/// still runs the handler if the thread exits.
struct Registered<T> {
    record: Record,
    value: T,
}

impl<T> Kept<T> {
    /// No value.
    pub const fn none() -> Self {
        Self(ptr::null_mut())
    }

    /// The value.
    pub fn get(&mut self) -> Option<&mut T> {
        // SAFETY: it is valid until `clear`.
        unsafe { self.0.as_mut() }.map(|registered| &mut registered.value)
    }

    /// Replaces the value, and returns the new one; `None` if memory is out.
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

    /// Drops the value.
    pub fn clear(&mut self) {
        let registered = mem::replace(&mut self.0, ptr::null_mut());
        if !registered.is_null() {
            // SAFETY: the handler that was registered last, since waits have removed theirs.
            unsafe {
                _pthread_cleanup_pop(&raw mut (*registered).record, 0);
                drop(Box::from_raw(registered));
            }
        }
    }

    /// [`Self::clear`] outside of [`catch_panic`], at the end of the function.
    #[inline(always)]
    pub fn release(&mut self) {
        if !self.0.is_null() {
            let _ = catch_panic(|| self.clear());
        }
    }
}

impl<T> Default for Kept<T> {
    fn default() -> Self {
        Self::none()
    }
}

extern "C" fn clean_up<T>(registered: *mut c_void) {
    // SAFETY: from `insert`, with the layout of a box. The thread has left the function's steps.
    let _ = catch_panic(|| drop(unsafe { Box::from_raw(registered.cast::<Registered<T>>()) }));
}
