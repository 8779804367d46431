//! The thread that runs the program's callbacks.
//!
//! A callback may end its thread: by `pthread_exit`, by cancellation, or as Python's callbacks do while the
//! interpreter shuts down. So the thread's functions have no destructors, and a new thread takes over for
//! the callbacks that follow. Novell's callbacks came from the cluster's own threads, which a program could
//! not end.

use super::session::{EpochChange, guarded, run};
use libc::{c_int, c_long, c_void, pthread_attr_t, pthread_key_t, pthread_t};
use quorate_client::process;
use quorate_ffi::{Step, catch_panic};
use quorate_ncs::{Code, Dispatch, Sdk};
use std::mem::MaybeUninit;
use std::ptr;
use std::sync::atomic::{AtomicU32, Ordering};

/// What a program may expect in its callbacks: as much as in its first thread.
const STACK: usize = 8 << 20;

type Main = extern "C-unwind" fn(*mut c_void) -> *mut c_void;

// Declared here because threads may end in them, which the libc crate's declarations rule out.
unsafe extern "C-unwind" {
    fn pthread_create(
        thread: *mut pthread_t,
        attributes: *const pthread_attr_t,
        main: Main,
        argument: *mut c_void,
    ) -> c_int;
    fn syscall(number: c_long, ...) -> c_long;
}

/// What the thread's end needs to know.
struct CallbackThread {
    /// The program's signal mask where it registered: callbacks may start programs that inherit it.
    mask: u64,
    process: u32,
}

/// The key of each thread's [`CallbackThread`], plus one; 0 until there is one.
static KEY: AtomicU32 = AtomicU32::new(0);

/// The calling thread's signal mask.
#[inline(always)]
pub(super) fn signal_mask() -> u64 {
    let mut mask = 0;
    change_mask(ptr::null(), &mut mask);
    mask
}

#[inline(always)]
fn change_mask(new: *const u64, old: *mut u64) {
    // SAFETY: both are NULL or the address of a mask of the size that is passed.
    unsafe {
        syscall(
            libc::SYS_rt_sigprocmask,
            libc::SIG_SETMASK,
            new,
            old,
            size_of::<u64>(),
        )
    };
}

/// Starts the thread unless it runs.
pub(super) fn start(sdk: &Sdk<EpochChange>, mask: u64) -> Result<(), Code> {
    sdk.start_callback_thread(|| create(mask).is_some())
}

fn create(mask: u64) -> Option<()> {
    let process = process::generation();
    key()?;
    let thread = Box::into_raw(Box::new(CallbackThread { mask, process }));
    let mut attributes = MaybeUninit::uninit();
    let mut id = MaybeUninit::uninit();
    // SAFETY: the attributes are initialized first and destroyed last; `thread` goes to the new thread.
    let error = unsafe {
        let attributes = attributes.as_mut_ptr();
        match libc::pthread_attr_init(attributes) {
            0 => {
                libc::pthread_attr_setstacksize(attributes, STACK);
                libc::pthread_attr_setdetachstate(attributes, libc::PTHREAD_CREATE_DETACHED);
                let error = pthread_create(id.as_mut_ptr(), attributes, main, thread.cast());
                libc::pthread_attr_destroy(attributes);
                error
            }
            error => error,
        }
    };
    if error != 0 {
        // SAFETY: no thread was started that has it.
        drop(unsafe { Box::from_raw(thread) });
    }
    (error == 0).then_some(())
}

/// Creates the key once. Only called with the SDK's lock held; a forked child inherits it.
fn key() -> Option<pthread_key_t> {
    match KEY.load(Ordering::Relaxed) {
        0 => {
            let mut key = 0;
            // SAFETY: `key` is writable. The library is never unloaded, so `ended` stays callable.
            if unsafe { libc::pthread_key_create(&mut key, Some(ended)) } != 0 {
                return None;
            }
            KEY.store(key + 1, Ordering::Relaxed);
            Some(key)
        }
        key => Some(key - 1),
    }
}

extern "C-unwind" fn main(thread: *mut c_void) -> *mut c_void {
    let begun = catch_panic(|| {
        let key = key()?;
        // SAFETY: the key exists; the name is a string. `thread` is this thread's own and lives until
        // `ended` has run.
        unsafe {
            libc::pthread_setspecific(key, thread);
            libc::prctl(libc::PR_SET_NAME, c"ncs-callbacks".as_ptr());
            Some((*thread.cast::<CallbackThread>()).mask)
        }
    });
    let Ok(Some(mask)) = begun else {
        return ptr::null_mut();
    };
    change_mask(&mask, ptr::null_mut());
    while let Ok(callback) = guarded(|sdk| sdk.next_callback(0, Dispatch::Library)) {
        // A child that was forked in the callback ends with it.
        if !run(callback) {
            break;
        }
        let ended = |sdk: &'static Sdk<EpochChange>| {
            sdk.callback_ended();
            Ok::<_, Code>(Step::Done(()))
        };
        let _ = guarded(ended);
    }
    ptr::null_mut()
}

/// Runs at the end of a callback thread, whatever ended it.
extern "C" fn ended(thread: *mut c_void) {
    let _ = catch_panic(|| {
        // SAFETY: from `create`, and this thread's own.
        let thread = unsafe { Box::from_raw(thread.cast::<CallbackThread>()) };
        if thread.process == process::generation() {
            let _ = guarded(|sdk| {
                sdk.callback_thread_ended(|| create(thread.mask).is_some());
                Ok::<_, Code>(Step::Done(()))
            });
        }
    });
}
