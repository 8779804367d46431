//! Notices that the program's threads have ended, as when `main` calls `pthread_exit`.
//!
//! The library's threads keep such a process alive. They normally block all signals, so that even
//! SIGTERM would stay pending for ever. The library's callback thread therefore has to handle the
//! process's signals from then on.
//!
//! This file counts the program's living threads. The library knows only the thread that has loaded
//! it, and the threads that have called `NCS_Register`. Each of them gets a `ThreadMark`, which
//! lowers the count when the thread ends. At 0, `reserved_signals` tells the callback thread which
//! signals to go on blocking. A set of signals is a `u64` with one bit per signal.

use super::session::sdk;
use super::thread_mark::ThreadMark;
use crate::per_process::PerProcess;
use libc::c_void;
use quorate_ffi::{catch_panic, signal_mask};
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::SeqCst};

struct Threads {
    /// The number of the program's threads that `add_current` has counted and that have not ended.
    living: AtomicU32,
    /// The signals that were blocked in the program's most recently ended thread.
    last_mask: AtomicU64,
}

impl Threads {
    const fn new() -> Self {
        Self {
            living: AtomicU32::new(0),
            last_mask: AtomicU64::new(u64::MAX),
        }
    }
}

static THREADS: PerProcess<Threads> = PerProcess::new(Threads::new(), Threads::new);
static MARK: ThreadMark = ThreadMark::new(on_thread_exit);

/// Silences panics, and counts the loading thread, usually the main thread. The dynamic linker
/// calls this function when it loads a shared library that contains the SDK.
#[unsafe(no_mangle)]
extern "C" fn quorate_sdk_loaded() {
    quorate_ffi::silence_panics();
    // This call runs without `catch_panic`: it cannot panic, and `catch_panic` would call functions
    // that the program may have replaced.
    add_current();
}

/// Counts the calling thread until it ends. Returns `None` if the process is out of memory or of
/// pthread keys.
pub(super) fn add_current() -> Option<()> {
    let threads = THREADS.get().ok()?;
    if !MARK.is_set() {
        MARK.set()?;
        threads.living.fetch_add(1, SeqCst);
    }
    Some(())
}

/// Returns the signals that the library must keep blocked: all signals while a known thread of the
/// program is alive, and afterwards the signals that the last such thread had blocked.
pub(super) fn reserved_signals() -> u64 {
    match THREADS.get() {
        Ok(threads) if threads.living.load(SeqCst) == 0 => threads.last_mask.load(SeqCst),
        _ => u64::MAX,
    }
}

/// Removes an ending thread from the count, and records its signal mask. `mark` is the thread's
/// value of the pthread key.
extern "C" fn on_thread_exit(mark: *mut c_void) {
    // `catch_panic` blocks signals, so the mask is read outside of it.
    let mask = signal_mask::current();
    let _ = catch_panic(|| {
        // A mark that a forked child has inherited was counted only in the parent.
        if ThreadMark::is_of_this_process(mark) {
            let threads = THREADS.get().ok()?;
            threads.last_mask.store(mask, SeqCst);
            threads.living.fetch_sub(1, SeqCst);
            // Make the callback thread call `reserved_signals` again.
            sdk().ok()?.wake_waiters();
        }
        Some(())
    });
}
