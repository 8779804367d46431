//! In turns, a signal handler runs only when its thread is released. That of a periodic timer gets the [overruns].
//!
//! The kernel still chooses the thread and keeps the flags and masks. It calls [`trampoline`] in place of the program's handler.

use std::cell::Cell;
use std::ffi::c_void;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use libc::{c_int, pid_t, pthread_t, sighandler_t, siginfo_t, sigval};
use quorate_preload_protocol::waits::WaitKind;

use crate::limits::crashes::{self, CRASH_SIGNALS};
use crate::scheduling::connection::Connection;
use crate::scheduling::{turns, wait};
use crate::support::errno::{errno, fail, set_errno};
use crate::support::interpose::interpose;
use crate::timers::overruns;
use crate::tools::backtrace;

/// The program's handlers, by signal.
static HANDLERS: [AtomicUsize; 65] = [const { AtomicUsize::new(0) }; 65];

/// How many handlers have run in a thread.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct HandlerCounts {
    all: u32,
    /// Those without `SA_RESTART`.
    pub(crate) interrupting: u32,
}

thread_local! {
    static COUNTS: Cell<HandlerCounts> = const { Cell::new(HandlerCounts { all: 0, interrupting: 0 }) };
}

pub(crate) fn handler_counts() -> HandlerCounts {
    COUNTS.get()
}

pub(crate) fn kernel_action(number: c_int) -> libc::sigaction {
    // SAFETY: sigaction is plain data, and the call only writes one.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        sigaction::original().map(|original| original(number, std::ptr::null(), &mut action));
        action
    }
}

/// A handler with one parameter ignores the others.
type Handler = unsafe extern "C-unwind" fn(c_int, *mut siginfo_t, *mut c_void);

unsafe extern "C-unwind" fn trampoline(number: c_int, info: *mut siginfo_t, context: *mut c_void) {
    let reason = errno();
    let handler = HANDLERS
        .get(number as usize)
        .map_or(0, |handler| handler.load(Relaxed));
    let flags = kernel_action(number).sa_flags;
    let is_sent = !CRASH_SIGNALS.contains(&number) || wait::is_active();
    if let Some(clock) = is_sent.then(turns::clock).flatten() {
        wait::interrupt(clock);
        turns::resume();
        let HandlerCounts { all, interrupting } = COUNTS.get();
        COUNTS.set(HandlerCounts {
            all: all.wrapping_add(1),
            interrupting: interrupting.wrapping_add((flags & libc::SA_RESTART == 0).into()),
        });
    }
    if flags & libc::SA_SIGINFO != 0 {
        // SAFETY: with this flag the kernel has written it.
        unsafe { overruns::fill_in(number, info) };
    }
    set_errno(reason);
    // SAFETY: the program has installed this function as a handler.
    if let Some(handler) = unsafe { std::mem::transmute::<usize, Option<Handler>>(handler) } {
        // SAFETY: the kernel's own arguments.
        unsafe { handler(number, info, context) };
    }
}

/// Calls `install` with what the kernel gets for a handler. It returns the kernel's previous one, and this the program's.
fn replace(
    number: c_int,
    new: sighandler_t,
    install: impl FnOnce(sighandler_t) -> sighandler_t,
) -> Option<sighandler_t> {
    const SIG_HOLD: sighandler_t = 2;
    let own = trampoline as Handler as sighandler_t;
    let saved = HANDLERS.get(number as usize)?;
    let is_function = new > SIG_HOLD && new != libc::SIG_ERR && new != own;
    let is_replaced = is_function && (overruns::is_watched(number) || turns::are_enabled());
    let before = if is_replaced {
        saved.swap(new, Relaxed)
    } else {
        saved.load(Relaxed)
    };
    let old = install(if is_replaced { own } else { new });
    Some(if old == own {
        before
    } else if old == backtrace::handler() {
        libc::SIG_DFL
    } else {
        old
    })
}

interpose! {
    missing fail(libc::ENOSYS);

    fn sigaction(number: c_int, new: *const libc::sigaction, old: *mut libc::sigaction) -> c_int {
        let (original, mut result) = (sigaction::original()?, 0);
        // SAFETY: the caller's own arguments, or a copy with another handler.
        unsafe {
            let new = new.as_ref().copied();
            let before = replace(number, new.map_or(libc::SIG_DFL, |new| new.sa_sigaction), |sa_sigaction| {
                let new = new.map(|new| libc::sigaction { sa_sigaction, ..new });
                result = original(number, wait::pointer(new.as_ref()), old);
                old.as_ref().filter(|_| result == 0).map_or(libc::SIG_DFL, |old| old.sa_sigaction)
            })?;
            if result == 0 && !old.is_null() {
                if (*old).sa_sigaction == backtrace::handler() {
                    old.write(std::mem::zeroed());
                }
                (*old).sa_sigaction = before;
            }
            if new.is_some_and(|new| new.sa_sigaction == libc::SIG_DFL) {
                backtrace::after_reset(number);
            }
        }
        Some(result)
    }
}

macro_rules! interpose_installers {
    ($($name:ident)*) => {
        interpose! {
            missing libc::SIG_ERR;
            $(fn $name(number: c_int, new: sighandler_t) -> sighandler_t {
                let original = $name::original()?;
                // SAFETY: the caller's own arguments, or another handler.
                let old = replace(number, new, |new| unsafe { original(number, new) });
                if new == libc::SIG_DFL {
                    backtrace::after_reset(number);
                }
                old
            })*
        }
    };
}

interpose_installers!(signal bsd_signal sysv_signal __sysv_signal sigset);

/// Precedes a call that may send a signal, which can wake any thread. Returns `None`, so that the original is called.
pub(crate) fn announce<R>(sends: bool) -> Option<R> {
    let (clock, reason) = (turns::regain()?, errno());
    if sends {
        Connection::own(clock).inspect(|own| own.tell(WaitKind::Signals, 0));
        set_errno(reason);
    }
    None
}

macro_rules! interpose_senders {
    ($($name:ident($($argument:ident: $type:ty),*);)*) => {
        interpose! {
            missing fail(libc::ENOSYS);
            $(fn $name($($argument: $type),*) -> c_int {
                announce(true)
            })*
        }
    };
}

interpose! {
    missing fail(libc::ENOSYS);

    fn kill(process: pid_t, number: c_int) -> c_int {
        crashes::before_sending(process, number);
        announce(number != 0)
    }

    fn killpg(group: pid_t, number: c_int) -> c_int {
        crashes::before_sending(group.wrapping_neg(), number);
        announce(true)
    }
}

interpose_senders! {
    tgkill(process: pid_t, thread: pid_t, number: c_int);
    sigqueue(process: pid_t, number: c_int, value: sigval);
    pidfd_send_signal(process: c_int, number: c_int, info: *mut siginfo_t, flags: c_int);
    pthread_kill(thread: pthread_t, number: c_int);
    pthread_sigqueue(thread: pthread_t, number: c_int, value: sigval);
    pthread_cancel(thread: pthread_t);
}
