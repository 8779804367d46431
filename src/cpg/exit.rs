//! Gives corosync time to read the last messages of a program that exits without `cpg_finalize`.
//!
//! The wait is a destructor of the library. So it runs after the program's exit handlers and
//! destructors, which may still send, and also when `dlclose` unloads the library.

use super::service::{LibCpg, Session};
use crate::session::Service;
use quorate_client::wait;
use quorate_ffi::{StopSignals, catch_panic};
use std::hint::black_box;
use std::ops::ControlFlow;
use std::ptr;
use std::sync::atomic::{AtomicPtr, Ordering::Relaxed};
use std::time::{Duration, Instant};

/// Signals are examined only after this time. A usual exit thus makes no system call that a seccomp
/// filter may forbid.
const USUAL_WAIT: Duration = Duration::from_millis(100);

/// The low number makes the destructor run last in a static program too.
#[used]
#[unsafe(link_section = ".fini_array.00001")]
static DESTRUCTOR: extern "C-unwind" fn() = run_hook;

/// Every library gets the destructor. This pointer keeps libcpg's code out of the others.
static HOOK: AtomicPtr<fn()> = AtomicPtr::new(ptr::null_mut());

extern "C-unwind" fn run_hook() {
    // SAFETY: the pointer is NULL or refers to a static.
    if let Some(hook) = unsafe { HOOK.load(Relaxed).as_ref() } {
        hook();
    }
}

#[inline(always)]
pub(super) fn wait_at_exit() {
    static WAIT: fn() = || {
        let mut signals = StopSignals::before_guard();
        let _ = catch_panic(|| {
            wait_for_corosync(&mut signals);
            signals.pass_on();
        });
    };
    // The compiler would otherwise see that the pointer has one target, and call that directly.
    HOOK.store(black_box(ptr::from_ref(&WAIT).cast_mut()), Relaxed);
}

/// Waits for each connection, until one of the waits gives up. Needs the guard.
fn wait_for_corosync(signals: &mut StopSignals) {
    let mut slept = Duration::ZERO;
    for session in Session::all() {
        let connection = LibCpg::event_connection(&session);
        let sleep = |time| {
            let end = Instant::now() + time;
            slept += time;
            if slept > USUAL_WAIT {
                // Only `wait::sleep` ends while a test's manual clock stands still.
                let is_simulated = connection.may_be_simulated();
                signals.wait(if is_simulated { Duration::ZERO } else { time })?;
            }
            wait::sleep(end.saturating_duration_since(Instant::now()));
            ControlFlow::Continue(())
        };
        if !connection.wait_until_read(sleep) {
            break;
        }
    }
}
