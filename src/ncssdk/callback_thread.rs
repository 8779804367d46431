//! The thread of libncssdk that runs the program's epoch callbacks, which report changes of the
//! membership.
//!
//! A callback may end its thread: by `pthread_exit`, by cancellation, or as Python's callbacks do
//! while the interpreter shuts down. So the thread's functions have no destructors, and a new
//! thread takes over for the callbacks that follow. (In Novell's original SDK, callbacks came from
//! the cluster's own threads, which a program could not end.)
//!
//! The thread blocks all signals while it waits, so that it consumes no signal that the program
//! awaits with `sigwait` or a signalfd. A callback runs with the signal mask of the process's first
//! `NCS_Register` call, because programs that the callback starts inherit the mask. Once the
//! [program's threads](program_threads) have ended, this thread handles the process's signals.

use super::program_threads;
use super::session::{EpochChange, guarded, run_callback};
use super::thread_mark::ThreadMark;
use crate::per_process::PerProcess;
use libc::c_void;
use quorate_client::process::{Signals, Thread};
use quorate_ffi::{Step, catch_panic, signal_mask};
use quorate_ncs::{Callback, Code, Dispatch, Sdk, Wait};
use std::ptr;
use std::sync::OnceLock;

/// The stack size of the callback thread, which is as much as a program can expect in its main
/// thread.
const STACK_SIZE: usize = 8 << 20;

/// The signal mask with which a callback thread begins its first callback.
static CALLBACK_MASK: PerProcess<OnceLock<u64>> = PerProcess::new(OnceLock::new(), OnceLock::new);

/// The mark that identifies the callback thread, and runs `on_thread_exit` when that thread ends.
static MARK: ThreadMark = ThreadMark::new(on_thread_exit);

/// Counts the caller of `NCS_Register` as a thread of the program, unless it is the callback
/// thread. The first caller's `mask` becomes the `CALLBACK_MASK`.
pub(super) fn add_caller(mask: u64) -> Result<(), Code> {
    if !MARK.is_set() {
        program_threads::add_current();
    }
    CALLBACK_MASK
        .get()
        .map_err(|_| Code::AllocError)?
        .get_or_init(|| mask);
    Ok(())
}

/// Starts the callback thread, with all signals blocked. Returns `None` on failure. The caller
/// holds the SDK's lock.
pub(super) fn start() -> Option<Thread> {
    MARK.key()?;
    // SAFETY: `main` ignores its argument.
    unsafe { Thread::start_raw(STACK_SIZE, Signals::Blocked, main, ptr::null_mut()) }.ok()
}

/// Runs one callback after another, until the last handle is deregistered. A signal mask has one
/// bit for each blocked signal, and the thread switches between these masks:
///
/// | while the thread | it blocks |
/// |---|---|
/// | runs a callback | `callback_mask`, which keeps the changes that callbacks make to it |
/// | waits, and the program has threads | all signals |
/// | waits, and the program's threads have ended | what the last of them or callbacks block |
extern "C-unwind" fn main(_: *mut c_void) -> *mut c_void {
    let begun = catch_panic(|| {
        MARK.set()?;
        // SAFETY: the name is a string.
        unsafe { libc::prctl(libc::PR_SET_NAME, c"ncs-callbacks".as_ptr()) };
        CALLBACK_MASK.get().ok()?.get().copied()
    });
    let Ok(Some(mut callback_mask)) = begun else {
        return ptr::null_mut();
    };
    // The thread has started with all signals blocked, except those that the C library needs in
    // every thread.
    let all_signals = signal_mask::current();
    // The signals that belong to the program's own threads. While one of them lives, that is all.
    let mut reserved = u64::MAX;
    // `guarded` waits for the next task.
    while let Ok(task) = guarded(|sdk| next_task(sdk, reserved)) {
        let callback = match task {
            Task::Run(callback) => callback,
            Task::Reserve(signals) => {
                reserved = signals;
                // Unblock the signals that neither the program's threads nor its callbacks block.
                signal_mask::replace(all_signals & (reserved | callback_mask));
                continue;
            }
        };
        let idle_mask = signal_mask::replace(callback_mask).unwrap_or(0);
        // In a child that the callback has forked, this thread ends when the callback returns.
        if !run_callback(callback) {
            break;
        }
        callback_mask = signal_mask::replace(idle_mask).unwrap_or(0);
        let ended = |sdk: &'static Sdk<EpochChange>| {
            sdk.callback_ended();
            Ok::<_, Code>(Step::Done(()))
        };
        let _ = guarded(ended);
    }
    ptr::null_mut()
}

/// What the callback thread does after a wait.
enum Task {
    Run(Callback<EpochChange>),
    /// From now on, the waiting thread blocks only these signals and those in `callback_mask`. It
    /// can so handle the process's signals after the program's own threads have ended.
    Reserve(u64),
}

/// Returns the next callback, or a change of the `reserved` signals, or else what to wait for.
fn next_task(sdk: &'static Sdk<EpochChange>, reserved: u64) -> Result<Step<Task, Wait>, Code> {
    Ok(match sdk.next_callback(0, Dispatch::Library)? {
        Step::Done(callback) => Step::Done(Task::Run(callback)),
        // The reserved signals are read after the wait was prepared, so no change is missed: a
        // later change ends the wait.
        Step::Wait(wait) => match program_threads::reserved_signals() {
            signals if signals == reserved => Step::Wait(wait),
            signals => Step::Done(Task::Reserve(signals)),
        },
    })
}

/// Tells the SDK that the callback thread has ended, so that a new thread can take over. This is
/// the destructor of a pthread key, so it runs whatever has ended the thread.
extern "C" fn on_thread_exit(mark: *mut c_void) {
    let _ = catch_panic(|| {
        if ThreadMark::is_of_this_process(mark) {
            let _ = guarded(|sdk| {
                sdk.callback_thread_ended(start);
                Ok::<_, Code>(Step::Done(()))
            });
        }
    });
}
