//! Gives corosync time to read the last messages of a program that exits without `cpg_finalize`.
//!
//! The wait is a destructor of the library. So it runs after the program's exit handlers and
//! destructors, which may still send, and also when `dlclose` unloads the library.

use super::loans;
use super::service::{LibCpg, Session};
use crate::session::Service;
use quorate_client::raw::{Connection, Drain, Draining};
use quorate_client::wait;
use quorate_ffi::{StopSignals, catch_panic};
use std::hint::black_box;
use std::ptr;
use std::sync::atomic::{AtomicPtr, Ordering::Relaxed};
use std::time::{Duration, Instant};

/// Signals are examined only after this time. A usual exit thus makes no system call that a seccomp
/// filter may forbid.
const USUAL_WAIT: Duration = Duration::from_millis(100);

/// No signal takes effect earlier, so that a brief delay of corosync never loses a message.
const LEAST_WAIT: Duration = Duration::from_secs(1);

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
        let mut exit = Exit {
            signals: StopSignals::before_guard(),
            slept: Duration::ZERO,
            current: None,
        };
        let mut step = || {
            let goes_on = exit.step();
            if !goes_on {
                exit.signals.pass_on();
            }
            goes_on
        };
        // Between two steps, the program gets its other signals, such as that of a watchdog.
        while let Ok(true) = catch_panic(&mut step) {}
        loans::free_spare();
    };
    // The compiler would otherwise see that the pointer has one target, and call that directly.
    HOOK.store(black_box(ptr::from_ref(&WAIT).cast_mut()), Relaxed);
}

/// The progress of the wait, which takes one connection after the other.
struct Exit {
    signals: StopSignals,
    slept: Duration,
    /// The handle whose messages are awaited.
    current: Option<(u64, Draining)>,
}

impl Exit {
    /// Waits for a while, and returns whether the wait goes on. Needs the guard.
    fn step(&mut self) -> bool {
        for (handle, session) in Session::all_from(self.current.map_or(0, |(handle, _)| handle)) {
            let connection = LibCpg::event_connection(&session);
            let resumed = self.current.filter(|(current, _)| *current == handle);
            let mut draining = resumed.map_or_else(|| connection.start_draining(), |(_, it)| it);
            loop {
                match connection.drain(&mut draining) {
                    Drain::Done => break,
                    Drain::GivenUp => return false,
                    Drain::Sleep(time) => self.sleep(time, connection),
                }
                if self.slept >= LEAST_WAIT {
                    self.current = Some((handle, draining));
                    return !self.signals.has_arrived();
                }
            }
        }
        false
    }

    fn sleep(&mut self, time: Duration, connection: &Connection) {
        self.slept += time;
        if self.slept <= USUAL_WAIT {
            return wait::sleep(time);
        }
        let end = Instant::now() + time;
        // Only `wait::sleep` ends while a test's manual clock stands still.
        if !connection.may_be_simulated() {
            self.signals.wait(time);
        }
        wait::sleep(end.saturating_duration_since(Instant::now()));
        self.signals.wait(Duration::ZERO);
    }
}
