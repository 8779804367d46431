//! Interposes the functions that install signal handlers and send signals.
//!
//! With a seeded schedule, a handler may run only during its thread's turn. The handler for a
//! periodic timer also needs the count of [overruns]. So the library installs [`trampoline`] in
//! place of the program's handler, and hides that from a program that asks for its handler. The
//! kernel still chooses the thread, and keeps the flags and masks.
//!
//! A signal can wake any thread, so the functions that send a signal first tell the simulator.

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

/// The program's own signal handlers, which [`trampoline`] calls, indexed by signal number.
static HANDLERS: [AtomicUsize; 65] = [const { AtomicUsize::new(0) }; 65];

/// Counts of the signal handlers that have run in one thread, kept only with a seeded schedule. A
/// wait compares the counts from before and after blocking, to learn whether a handler has
/// interrupted it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct HandlerCounts {
    all: u32,
    /// The number of handlers that lacked `SA_RESTART`, and so make a call such as `read` fail with
    /// `EINTR`.
    pub(crate) interrupting: u32,
}

thread_local! {
    static COUNTS: Cell<HandlerCounts> = const { Cell::new(HandlerCounts { all: 0, interrupting: 0 }) };
}

pub(crate) fn handler_counts() -> HandlerCounts {
    COUNTS.get()
}

/// Returns the action that the kernel has for a signal, which may be one of this library's
/// handlers.
pub(crate) fn kernel_action(number: c_int) -> libc::sigaction {
    // SAFETY: all zeros is a valid `sigaction`, and the call only writes to that local variable.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        sigaction::original().map(|original| original(number, std::ptr::null(), &mut action));
        action
    }
}

/// A signal handler with `SA_SIGINFO`. A handler with one parameter can be called as this type too,
/// and ignores the other arguments.
type Handler = unsafe extern "C-unwind" fn(c_int, *mut siginfo_t, *mut c_void);

/// The signal handler that the kernel calls in place of the program's. It waits for a turn if the
/// schedule is seeded, fills in `si_overrun` for a timer's signal, and then calls the program's
/// handler.
unsafe extern "C-unwind" fn trampoline(number: c_int, info: *mut siginfo_t, context: *mut c_void) {
    let reason = errno();
    let handler = HANDLERS
        .get(number as usize)
        .map_or(0, |handler| handler.load(Relaxed));
    let flags = kernel_action(number).sa_flags;
    // A fault of the thread's own instructions needs no new turn. During a wait, such a signal must
    // have come from another thread.
    let is_sent = !CRASH_SIGNALS.contains(&number) || wait::is_active();
    // With a seeded schedule, end the interrupted wait, wait for a turn, and count the handler, so
    // that the wait notices it.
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
        // SAFETY: with `SA_SIGINFO` the kernel passes a valid `siginfo_t`.
        unsafe { overruns::fill_in(number, info) };
    }
    set_errno(reason);
    // SAFETY: the value is 0, which becomes `None`, or a function that the program has installed as
    // a handler.
    if let Some(handler) = unsafe { std::mem::transmute::<usize, Option<Handler>>(handler) } {
        // SAFETY: the handler gets the arguments that the kernel has passed for it.
        unsafe { handler(number, info, context) };
    }
}

/// Installs the program's signal handler `new`, and returns the previous handler as the program
/// knows it. If this library has to act before the handler, the kernel gets [`trampoline`] instead.
/// `install` gives a handler to the kernel, and returns the kernel's previous handler. Returns
/// `None` for an invalid signal number.
fn replace(
    number: c_int,
    new: sighandler_t,
    install: impl FnOnce(sighandler_t) -> sighandler_t,
) -> Option<sighandler_t> {
    const SIG_HOLD: sighandler_t = 2;
    let own = trampoline as Handler as sighandler_t;
    let saved = HANDLERS.get(number as usize)?;
    // `SIG_DFL`, `SIG_IGN` and `SIG_HOLD` are 0, 1 and 2.
    let is_function = new > SIG_HOLD && new != libc::SIG_ERR && new != own;
    let is_replaced = is_function && (overruns::is_watched(number) || turns::are_enabled());
    let before = if is_replaced {
        saved.swap(new, Relaxed)
    } else {
        saved.load(Relaxed)
    };
    let old = install(if is_replaced { own } else { new });
    // Hide this library's two handlers. The trampoline stands for the program's saved handler, and
    // the crash handler for the default action.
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
        // SAFETY: the program passes null or valid pointers as `new` and `old`. The original gets a
        // copy of `new` that may have another handler.
        unsafe {
            let new = new.as_ref().copied();
            // The closure makes the real call with the handler that `replace` has chosen, keeps the
            // call's result in `result`, and returns the kernel's previous handler.
            let before = replace(number, new.map_or(libc::SIG_DFL, |new| new.sa_sigaction), |sa_sigaction| {
                let new = new.map(|new| libc::sigaction { sa_sigaction, ..new });
                result = original(number, wait::pointer(new.as_ref()), old);
                old.as_ref().filter(|_| result == 0).map_or(libc::SIG_DFL, |old| old.sa_sigaction)
            })?;
            if result == 0 && !old.is_null() {
                // The crash handler stands in for the default action, so hide its flags and mask
                // too.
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

/// Interposes `signal` and the other functions that install a handler without a `struct sigaction`.
macro_rules! interpose_installers {
    ($($name:ident)*) => {
        interpose! {
            missing libc::SIG_ERR;
            $(fn $name(number: c_int, new: sighandler_t) -> sighandler_t {
                let original = $name::original()?;
                // SAFETY: `new` is the program's valid handler or disposition, or `trampoline`.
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

/// With a seeded schedule, waits for a turn, and tells the simulator that this thread is about to
/// send a signal, as with `kill`. If `sends` is false, as for signal 0, this only waits. Returns
/// `None`, so that the original is called.
pub(crate) fn announce<R>(sends: bool) -> Option<R> {
    let (clock, reason) = (turns::regain()?, errno());
    if sends {
        Connection::own(clock).inspect(|own| own.tell(WaitKind::Signals, 0));
        set_errno(reason);
    }
    None
}

/// Ends the turn after a signal to another process, which may die or stop of it. The sender would
/// otherwise race with the kernel, as in `waitpid` with `WNOHANG`. Returns the call's `result`.
fn after_killing(process: pid_t, number: c_int, result: c_int) -> c_int {
    if result == 0 && number != 0 && turns::are_enabled() && process != std::process::id() as pid_t
    {
        turns::ask(WaitKind::Turn, "kill");
    }
    result
}

/// Defines replacements for functions that send a signal, such as `tgkill`.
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
    } => |result| after_killing(process, number, result);

    fn killpg(group: pid_t, number: c_int) -> c_int {
        crashes::before_sending(group.wrapping_neg(), number);
        announce(true)
    } => |result| after_killing(0, number, result);
}

interpose_senders! {
    tgkill(process: pid_t, thread: pid_t, number: c_int);
    sigqueue(process: pid_t, number: c_int, value: sigval);
    pidfd_send_signal(process: c_int, number: c_int, info: *mut siginfo_t, flags: c_int);
    pthread_kill(thread: pthread_t, number: c_int);
    pthread_sigqueue(thread: pthread_t, number: c_int, value: sigval);
    pthread_cancel(thread: pthread_t);
}
