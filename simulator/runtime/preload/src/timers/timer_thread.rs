//! Supports the POSIX timers that run a function in a new thread (`SIGEV_THREAD`).
//!
//! The C library implements such a timer with a signal whose value only the C library knows, so the
//! simulator cannot send that signal. Instead the simulator signals a *relay thread* of this
//! library, which makes the kernel's timer expire at once. A process starts its relay thread when
//! it creates its first such timer.

use std::ffi::c_void;
use std::mem::MaybeUninit;
use std::sync::atomic::{AtomicI32, Ordering};

use libc::{c_int, itimerspec, siginfo_t, timer_t};
use quorate_preload_protocol::timers::{Notification, TimerAction, TimerId};

use crate::support::kernel::yield_processor;
use crate::time::clock::timespec_of;
use crate::timers::posix_timers::{timer_gettime, timer_settime};
use crate::timers::timer_requests::{atomically, request};

/// The signal by which the simulator tells the relay thread that a timer is due. The C library
/// reserves it for its own timer thread, so programs cannot use it.
const SIGNAL: c_int = 32;

/// The relay thread's stack size in bytes. The stack also has to hold the program's thread-local
/// variables, and is enough for most programs.
const STACK: usize = 256 * 1024;

/// The id of the process that has started the relay thread, or 0. A forked child has another id,
/// and so knows that it must start its own.
static PROCESS: AtomicI32 = AtomicI32::new(0);
/// The id of the relay thread, or 0 until that thread can take the signal.
static THREAD: AtomicI32 = AtomicI32::new(0);

/// The spin lock of [`exclusively`], which keeps one thread from deleting a timer while another
/// fires it. It holds the process id while it is locked, and otherwise 0. A forked child thus
/// ignores a lock that its parent held.
static LOCK: AtomicI32 = AtomicI32::new(0);

/// Calls `act` while no other thread expires or deletes a timer. Signal handlers are blocked
/// meanwhile, and no signal handler may create or delete a timer.
pub(crate) fn exclusively<R>(act: impl FnOnce() -> R) -> R {
    atomically(|| {
        // SAFETY: `getpid` takes no pointers.
        let process = unsafe { libc::getpid() };
        while LOCK.swap(process, Ordering::Acquire) == process {
            yield_processor();
        }
        let result = act();
        LOCK.store(0, Ordering::Release);
        result
    })
}

/// Returns the signal that the simulator must send when the timer `id` is due. Starts the relay
/// thread if necessary, and returns `None` if that fails.
pub(crate) fn notification(id: timer_t) -> Option<Notification> {
    exclusively(|| {
        // SAFETY: `getpid` takes no pointers.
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

/// Starts the relay thread, and waits until it is ready. The new thread inherits the caller's mask,
/// which blocks all signals.
fn start() -> Option<()> {
    THREAD.store(0, Ordering::Relaxed);
    let (mut attributes, mut thread) = (MaybeUninit::uninit(), MaybeUninit::uninit());
    // SAFETY: `pthread_attr_init` initializes `attributes` before its other uses, `thread` is only
    // written, and `relay` ignores its argument.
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

/// The main loop of the relay thread.
extern "C" fn relay(_: *mut c_void) -> *mut c_void {
    let signals = 1_u64 << (SIGNAL - 1);
    let (set, size) = (&raw const signals, size_of::<u64>());
    // SAFETY: all zeros is a valid `siginfo_t`, all pointers are to local variables, and `expire`
    // runs only for a timer that the simulator still knows. The calls are raw, because the C
    // library's functions would remove the reserved signal from the set.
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
            // Skip a timer that was deleted meanwhile, which the simulator no longer knows.
            exclusively(|| {
                request(TimerId::Posix(id.addr() as u32), TimerAction::Get).and_then(|_| expire(id))
            });
        }
    }
}

/// Fires the kernel's timer at once, by setting it to 1 ns, so that the C library runs the
/// program's function. Spins until the timer has fired, because virtual time may advance as soon as
/// this thread blocks.
///
/// # Safety
///
/// `id` must be a timer that has not been deleted.
unsafe fn expire(id: timer_t) -> Option<()> {
    let mut rest = itimerspec {
        it_interval: timespec_of(0),
        it_value: timespec_of(1),
    };
    // SAFETY: the caller passes an existing timer, and the other pointers are null or point to
    // `rest`.
    unsafe {
        timer_settime::original()?(id, 0, &rest, std::ptr::null_mut());
        while timer_gettime::original()?(id, &mut rest) == 0 && rest.it_value.tv_nsec != 0 {}
    }
    Some(())
}
