//! Notices that the program's threads have ended, as when `main` calls `pthread_exit`.
//!
//! The library's threads keep such a process alive, so the callback thread has to handle the
//! process's signals. The library knows only the thread that has loaded it, and the threads that
//! have called `NCS_Register`.

use super::session::sdk;
use super::thread_mark::ThreadMark;
use crate::per_process::PerProcess;
use libc::c_void;
use quorate_ffi::{catch_panic, signal_mask};
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::SeqCst};

struct Threads {
    living: AtomicU32,
    /// The signal mask of the thread that has ended last.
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

/// The dynamic linker calls this function when it loads a shared library that contains the SDK.
#[unsafe(no_mangle)]
extern "C" fn quorate_sdk_loaded() {
    quorate_ffi::silence_panics();
    // No guard is used: this call cannot panic, and the guard would call functions that the program
    // may have replaced.
    add_current();
}

/// Adds the calling thread to the count of the program's living threads, until it ends. By that
/// count, the library notices when it must handle the process's signals itself. Returns `None` if
/// the process is out of memory or of pthread keys.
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

extern "C" fn on_thread_exit(mark: *mut c_void) {
    // The guard blocks signals, so the mask is read outside of it.
    let mask = signal_mask::current();
    let _ = catch_panic(|| {
        if ThreadMark::is_of_this_process(mark) {
            let threads = THREADS.get().ok()?;
            threads.last_mask.store(mask, SeqCst);
            threads.living.fetch_sub(1, SeqCst);
            sdk().ok()?.wake_waiters();
        }
        Some(())
    });
}
