//! POSIX timers that start a thread (`SIGEV_THREAD`).
//!
//! The C library implements them, with a signal whose value only it knows. So the simulation signals a thread of this
//! library, which makes the kernel's timer expire at once. A process has that thread from its first such timer on.

use std::ffi::c_void;
use std::mem::MaybeUninit;
use std::sync::atomic::{AtomicI32, Ordering};

use libc::{c_int, itimerspec, siginfo_t, timer_t};
use quorate_preload_protocol::timers::{TimerAction, Notification, TimerId};

use crate::support::kernel::yield_processor;
use crate::time::clock::timespec_of;
use crate::timers::posix_timers::{timer_gettime, timer_settime};
use crate::timers::timer_requests::{atomically, request};

/// The signal that the C library reserves for its own such thread. Programs cannot use it.
const SIGNAL: c_int = 32;

/// Enough for this thread, and for the thread-local variables of most programs.
const STACK: usize = 256 * 1024;

/// The process that has the thread, and the id of the thread.
static PROCESS: AtomicI32 = AtomicI32::new(0);
static THREAD: AtomicI32 = AtomicI32::new(0);

/// The process of the thread that is in [`exclusively`], or 0. A forked child ignores its parent's.
static LOCK: AtomicI32 = AtomicI32::new(0);

/// Calls `act` while no timer is being expired or deleted. No signal handler may create or delete a timer.
pub(crate) fn exclusively<R>(act: impl FnOnce() -> R) -> R {
    atomically(|| {
        // SAFETY: no arguments.
        let process = unsafe { libc::getpid() };
        while LOCK.swap(process, Ordering::Acquire) == process {
            yield_processor();
        }
        let result = act();
        LOCK.store(0, Ordering::Release);
        result
    })
}

/// The notification for a new timer; `None` if the thread cannot be started.
pub(crate) fn notification(id: timer_t) -> Option<Notification> {
    exclusively(|| {
        // SAFETY: no arguments.
        let process = unsafe { libc::getpid() };
        if PROCESS.load(Ordering::Relaxed) != process {
            start()?;
            PROCESS.store(process, Ordering::Relaxed);
        }
        let thread = THREAD.load(Ordering::Relaxed) as u32;
        Some(Notification {
            signal: SIGNAL as u32,
            thread,
            value: id.expose_provenance() as u64,
        })
    })
}

/// Starts the thread, which inherits that all signals are blocked, and waits until it is ready.
fn start() -> Option<()> {
    THREAD.store(0, Ordering::Relaxed);
    let (mut attributes, mut thread) = (MaybeUninit::uninit(), MaybeUninit::uninit());
    // SAFETY: every variable is initialized by the first function that gets it.
    let error = unsafe {
        libc::pthread_attr_init(attributes.as_mut_ptr());
        libc::pthread_attr_setstacksize(attributes.as_mut_ptr(), STACK);
        libc::pthread_attr_setdetachstate(attributes.as_mut_ptr(), libc::PTHREAD_CREATE_DETACHED);
        let error = libc::pthread_create(
            thread.as_mut_ptr(),
            attributes.as_ptr(),
            relay,
            std::ptr::null_mut(),
        );
        libc::pthread_attr_destroy(attributes.as_mut_ptr());
        error
    };
    while error == 0 && THREAD.load(Ordering::Acquire) == 0 {
        yield_processor();
    }
    (error == 0).then_some(())
}

extern "C" fn relay(_: *mut c_void) -> *mut c_void {
    let signals = 1_u64 << (SIGNAL - 1);
    let (set, size) = (&raw const signals, size_of::<u64>());
    // SAFETY: siginfo_t is plain data, and the pointers are those of local variables. The C library's own functions
    // would remove the signal from the set.
    unsafe {
        let how = libc::SIG_BLOCK as usize;
        libc::syscall(libc::SYS_rt_sigprocmask, how, set, 0_usize, size);
        THREAD.store(libc::gettid(), Ordering::Release);
        loop {
            let mut info: siginfo_t = std::mem::zeroed();
            if libc::syscall(libc::SYS_rt_sigtimedwait, set, &raw mut info, 0_usize, size) < 0 {
                continue;
            }
            let id: timer_t = info.si_value().sival_ptr;
            // The simulation does not know a timer that has been deleted.
            exclusively(|| {
                request(TimerId::Posix(id.addr() as u32), TimerAction::Get).and_then(|_| expire(id))
            });
        }
    }
}

/// Returns when the kernel's timer has expired, since virtual time advances once this thread waits.
///
/// # Safety
///
/// The timer exists.
unsafe fn expire(id: timer_t) -> Option<()> {
    let mut rest = itimerspec {
        it_interval: timespec_of(0),
        it_value: timespec_of(1),
    };
    // SAFETY: by the contract.
    unsafe {
        timer_settime::original()?(id, 0, &rest, std::ptr::null_mut());
        while timer_gettime::original()?(id, &mut rest) == 0 && rest.it_value.tv_nsec != 0 {}
    }
    Some(())
}
