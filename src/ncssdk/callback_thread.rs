//! The thread that runs the program's callbacks.
//!
//! A callback may end its thread: by `pthread_exit`, by cancellation, or as Python's callbacks do while the
//! interpreter shuts down. So the thread's functions have no destructors, and a new thread takes over for
//! the callbacks that follow. Novell's callbacks came from the cluster's own threads, which a program could
//! not end.
//!
//! The thread blocks all signals while it waits, so that it takes none that the program awaits with
//! `sigwait` or a signalfd. A callback runs with the mask of the process's first `NCS_Register`,
//! because the programs that a callback starts inherit its mask.

use super::session::{EpochChange, guarded, run};
use crate::per_process::PerProcess;
use libc::{c_long, c_void, pthread_key_t};
use quorate_client::process::{self, Signals, Thread};
use quorate_ffi::{Step, catch_panic};
use quorate_ncs::{Code, Dispatch, Sdk};
use std::ptr;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};

/// What a program may expect in its callbacks: as much as in its first thread.
const STACK: usize = 8 << 20;

// Declared here because a thread may end in it, which the libc crate's declaration rules out.
unsafe extern "C-unwind" {
    fn syscall(number: c_long, ...) -> c_long;
}

/// The signal mask with which a callback thread begins its first callback.
static CALLBACK_MASK: PerProcess<OnceLock<u64>> = PerProcess::new(OnceLock::new(), OnceLock::new);

/// The key whose destructor is [`ended`], plus one; 0 until there is one. A callback thread's value is
/// the [generation](process::generation) of the process that has started the thread.
static KEY: AtomicU32 = AtomicU32::new(0);

/// The calling thread's signal mask.
#[inline(always)]
pub(super) fn signal_mask() -> u64 {
    replace_mask(None)
}

/// Returns the previous mask.
#[inline(always)]
fn replace_mask(new: Option<&u64>) -> u64 {
    let new = new.map_or(ptr::null(), ptr::from_ref);
    let mut old = 0;
    // SAFETY: both are NULL or the address of a mask of the size that is passed.
    unsafe {
        syscall(
            libc::SYS_rt_sigprocmask,
            libc::SIG_SETMASK,
            new,
            &raw mut old,
            size_of::<u64>(),
        )
    };
    old
}

/// Sets the mask for callbacks, unless this process has done so before.
pub(super) fn init_mask(mask: u64) -> Result<(), Code> {
    CALLBACK_MASK
        .get()
        .map_err(|_| Code::AllocError)?
        .get_or_init(|| mask);
    Ok(())
}

/// Starts a callback thread. The caller holds the SDK's lock.
pub(super) fn start() -> Option<Thread> {
    key()?;
    // SAFETY: `main` ignores its argument.
    unsafe { Thread::start_raw(STACK, Signals::Blocked, main, ptr::null_mut()) }.ok()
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

extern "C-unwind" fn main(_: *mut c_void) -> *mut c_void {
    let begun = catch_panic(|| {
        let generation = ptr::without_provenance(process::generation() as usize);
        // SAFETY: the key exists; the name is a string.
        unsafe {
            libc::pthread_setspecific(key()?, generation);
            libc::prctl(libc::PR_SET_NAME, c"ncs-callbacks".as_ptr());
        }
        CALLBACK_MASK.get().ok()?.get().copied()
    });
    let Ok(Some(mut callback_mask)) = begun else {
        return ptr::null_mut();
    };
    while let Ok(callback) = guarded(|sdk| sdk.next_callback(0, Dispatch::Library)) {
        let idle_mask = replace_mask(Some(&callback_mask));
        // A child that was forked in the callback ends with it.
        if !run(callback) {
            break;
        }
        callback_mask = replace_mask(Some(&idle_mask));
        let ended = |sdk: &'static Sdk<EpochChange>| {
            sdk.callback_ended();
            Ok::<_, Code>(Step::Done(()))
        };
        let _ = guarded(ended);
    }
    ptr::null_mut()
}

/// Runs at the end of a callback thread, whatever ended it.
extern "C" fn ended(generation: *mut c_void) {
    let _ = catch_panic(|| {
        if generation.addr() == process::generation() as usize {
            let _ = guarded(|sdk| {
                sdk.callback_thread_ended(start);
                Ok::<_, Code>(Step::Done(()))
            });
        }
    });
}
