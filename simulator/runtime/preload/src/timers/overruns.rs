//! Fills in `si_overrun` when a program receives the signal of a periodic timer.
//!
//! The kernel counts the overruns of its own timers while their signal is pending, but the simulation cannot change a
//! signal that it has sent. So this library asks for the count wherever a program gets a `siginfo_t`: in a handler, from
//! `sigwaitinfo`, and from a signalfd. Other signals are left alone.

use std::sync::atomic::{AtomicU64, Ordering};

use libc::{c_int, c_void, siginfo_t, signalfd_siginfo, sigset_t};
use quorate_preload_protocol::timers::{TimerAction, TimerReply, TimerId};

use crate::processes::signals::sigaction;
use crate::support::errno::fail;
use crate::support::interpose::interpose;
use crate::timers::timer_requests::request;
use crate::waits::unannounced;

/// The file system of signalfds.
const ANON_INODE_FS_MAGIC: u64 = 0x0904_1934;

/// The signals of periodic timers, as in a `sigset_t`.
static WATCHED: AtomicU64 = AtomicU64::new(0);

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

/// Whether the overruns of a signal are filled in.
pub(crate) fn is_watched(signal: c_int) -> bool {
    (1..=64).contains(&signal) && WATCHED.load(Ordering::Relaxed) >> (signal - 1) & 1 == 1
}

/// Fills in the overruns of this signal from now on.
pub(crate) fn watch(signal: c_int) {
    if !(1..=64).contains(&signal) || is_watched(signal) {
        return;
    }
    WATCHED.fetch_or(1 << (signal - 1), Ordering::Relaxed);
    // SAFETY: sigaction is plain data, and is set as it was read.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        if sigaction(signal, std::ptr::null(), &mut action) == 0
            && action.sa_flags & libc::SA_SIGINFO != 0
            && action.sa_sigaction > libc::SIG_IGN
        {
            sigaction(signal, &action, std::ptr::null_mut());
        }
    }
}

/// The overruns as the kernel returns them.
pub(crate) fn count(reply: TimerReply) -> c_int {
    c_int::try_from(reply.overrun).unwrap_or(c_int::MAX)
}

/// The overruns of a signal that the program has received, if it is from a timer of the simulation.
fn received(signal: c_int, code: c_int, timer: u32) -> Option<c_int> {
    (is_watched(signal) && code == libc::SI_TIMER).then_some(())?;
    request(TimerId::Posix(timer), TimerAction::Received).map(count)
}

/// Completes what a function has written that returned `signal`, and returns that.
///
/// # Safety
///
/// `info` is null or valid.
pub(crate) unsafe fn fill_in(signal: c_int, info: *mut siginfo_t) -> c_int {
    // SAFETY: by the contract.
    let timer_info = || unsafe { info.cast::<TimerInfo>().as_mut() };
    if let Some(info) = is_watched(signal).then(timer_info).flatten() {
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

interpose! {
    missing fail(libc::ENOSYS);

    fn sigwaitinfo(set: *const sigset_t, info: *mut siginfo_t) -> c_int {
        let original = sigwaitinfo::original()?;
        // SAFETY: the caller's own arguments.
        Some(unannounced::call(|| unsafe { fill_in(original(set, info), info) }))
    }
}
