//! Fills in `si_overrun` when a program receives the signal of a periodic timer.
//!
//! The kernel counts the overruns of its own timers while their signal is pending, but the simulation cannot change a
//! signal that it has sent. So this library asks for the count wherever a program gets a `siginfo_t`: in a handler, from
//! `sigwaitinfo`, and from a signalfd. Other signals are left alone.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use libc::{c_int, c_void, siginfo_t, signalfd_siginfo, sigset_t};
use quorate_clock::timers::{Action, Reply, TimerId};

use crate::errno::fail;
use crate::original::interpose;
use crate::timer_requests::request;

/// The file system of signalfds.
const ANON_INODE_FS_MAGIC: u64 = 0x0904_1934;

type Handler = extern "C-unwind" fn(c_int, *mut siginfo_t, *mut c_void);

/// The signals of periodic timers, as in a `sigset_t`.
static WATCHED: AtomicU64 = AtomicU64::new(0);

/// The program's handlers, in whose place the kernel has [`handle`].
static HANDLERS: [AtomicUsize; 64] = [const { AtomicUsize::new(0) }; 64];

/// The start of a timer's `siginfo_t` on 64-bit Linux.
#[repr(C)]
struct TimerInfo {
    signal: c_int,
    error: c_int,
    code: c_int,
    padding: c_int,
    timer: u32,
    overrun: c_int,
}

/// The handler of a signal, if it is watched.
fn watched(signal: c_int) -> Option<&'static AtomicUsize> {
    let index = usize::try_from(signal).ok()?.checked_sub(1)?;
    let handler = HANDLERS.get(index)?;
    (WATCHED.load(Ordering::Relaxed) >> index & 1 == 1).then_some(handler)
}

/// Fills in the overruns of this signal from now on.
pub(crate) fn watch(signal: c_int) {
    if !(1..=64).contains(&signal) || watched(signal).is_some() {
        return;
    }
    WATCHED.fetch_or(1 << (signal - 1), Ordering::Relaxed);
    // SAFETY: sigaction is plain data, and is set as it was read.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        if sigaction(signal, std::ptr::null(), &mut action) == 0 && gets_info(&action) {
            sigaction(signal, &action, std::ptr::null_mut());
        }
    }
}

fn gets_info(action: &libc::sigaction) -> bool {
    action.sa_flags & libc::SA_SIGINFO != 0
        && ![libc::SIG_DFL, libc::SIG_IGN].contains(&action.sa_sigaction)
}

/// The overruns as the kernel returns them.
pub(crate) fn count(reply: Reply) -> c_int {
    c_int::try_from(reply.overrun).unwrap_or(c_int::MAX)
}

/// The overruns of a signal that the program has received, if it is from a timer of the simulation.
fn received(signal: c_int, code: c_int, timer: u32) -> Option<c_int> {
    watched(signal).filter(|_| code == libc::SI_TIMER)?;
    request(TimerId::Posix(timer), Action::Received).map(count)
}

/// Completes what a function has written that returned `signal`, and returns that.
///
/// # Safety
///
/// `info` is null or valid.
pub(crate) unsafe fn complete(signal: c_int, info: *mut siginfo_t) -> c_int {
    // SAFETY: by the contract.
    if let Some(info) = watched(signal).and_then(|_| unsafe { info.cast::<TimerInfo>().as_mut() }) {
        info.overrun = received(signal, info.code, info.timer).unwrap_or(info.overrun);
    }
    signal
}

/// Completes what was read, if it came from a signalfd.
///
/// # Safety
///
/// The buffer has this size.
pub(crate) unsafe fn after_read(fd: c_int, buffer: *mut c_void, size: usize) {
    const ENTRY: usize = size_of::<signalfd_siginfo>();
    if WATCHED.load(Ordering::Relaxed) == 0 || size % ENTRY != 0 {
        return;
    }
    // SAFETY: statfs is plain data, and the entries are inside of the buffer.
    unsafe {
        let mut file_system: libc::statfs = std::mem::zeroed();
        if libc::fstatfs(fd, &mut file_system) != 0
            || file_system.f_type as u64 != ANON_INODE_FS_MAGIC
        {
            return;
        }
        for at in (0..size / ENTRY).map(|index| buffer.cast::<signalfd_siginfo>().add(index)) {
            let mut entry = at.read_unaligned();
            if let Some(count) = received(entry.ssi_signo as c_int, entry.ssi_code, entry.ssi_tid) {
                entry.ssi_overrun = count as u32;
                at.write_unaligned(entry);
            }
        }
    }
}

extern "C-unwind" fn handle(signal: c_int, info: *mut siginfo_t, context: *mut c_void) {
    if let Some(handler) = watched(signal) {
        // SAFETY: the kernel's arguments. `sigaction` has stored a handler of this type before it installed this one.
        unsafe {
            let handler = std::mem::transmute::<usize, Handler>(handler.load(Ordering::Acquire));
            handler(complete(signal, info), info, context);
        }
    }
}

interpose! {
    missing fail(libc::ENOSYS);

    fn sigaction(signal: c_int, new: *const libc::sigaction, old: *mut libc::sigaction) -> c_int {
        let (handler, original) = (watched(signal)?, sigaction::original()?);
        let (own, before) = (handle as Handler as usize, handler.load(Ordering::Relaxed));
        // SAFETY: the caller's own argument.
        let mut new = unsafe { new.as_ref() }.copied();
        // `signal` returns this library's handler, which a program may install again.
        if let Some(new) = new.as_mut().filter(|new| gets_info(new) && new.sa_sigaction != own) {
            handler.store(std::mem::replace(&mut new.sa_sigaction, own), Ordering::Release);
        }
        // SAFETY: the caller's own arguments, but for the handler.
        unsafe {
            let result = original(signal, new.as_ref().map_or(std::ptr::null(), std::ptr::from_ref), old);
            if let Some(old) = old.as_mut().filter(|old| result == 0 && old.sa_sigaction == own) {
                old.sa_sigaction = before;
            }
            Some(result)
        }
    }

    fn sigwaitinfo(set: *const sigset_t, info: *mut siginfo_t) -> c_int {
        // SAFETY: the caller's own arguments.
        Some(unsafe { complete(sigwaitinfo::original()?(set, info), info) })
    }
}
