//! Fills in `si_overrun` when a program receives the signal of a periodic timer.
//!
//! An *overrun* is an expiration that happens while the timer's signal is still pending. The kernel
//! updates that count in the pending signal of its own timers, but the simulator cannot change a
//! signal that it has sent. So this library asks the simulator for the count wherever a program
//! gets a `siginfo_t`: in a handler, from `sigwaitinfo`, and from a signalfd. Other signals are
//! left alone.

use std::sync::atomic::{AtomicU64, Ordering};

use libc::{c_int, c_void, siginfo_t, signalfd_siginfo, sigset_t};
use quorate_preload_protocol::timers::{TimerAction, TimerId, TimerReply};

use crate::processes::signals::sigaction;
use crate::support::errno::fail;
use crate::support::interpose::interpose;
use crate::timers::timer_requests::request;
use crate::waits::unannounced;

/// The `f_type` that `fstatfs` reports for a signalfd, and for other anonymous inodes.
const ANON_INODE_FS_MAGIC: u64 = 0x0904_1934;

/// The signals that periodic timers of this process send, with bit `n - 1` for signal `n`.
static WATCHED: AtomicU64 = AtomicU64::new(0);

/// The first fields of the `siginfo_t` of a timer's signal on 64-bit Linux.
#[repr(C)]
struct TimerInfo {
    signal: c_int,
    error: c_int,
    code: c_int,
    padding: c_int,
    timer: u32,
    overrun: c_int,
}

/// Returns whether a periodic timer sends this signal.
pub(crate) fn is_watched(signal: c_int) -> bool {
    (1..=64).contains(&signal) && WATCHED.load(Ordering::Relaxed) >> (signal - 1) & 1 == 1
}

/// Marks a signal as coming from a periodic timer, so that its `si_overrun` is filled in. If the
/// program already has a handler that takes a `siginfo_t`, installs the handler again so that this
/// library wraps it.
pub(crate) fn watch(signal: c_int) {
    if !(1..=64).contains(&signal) || is_watched(signal) {
        return;
    }
    WATCHED.fetch_or(1 << (signal - 1), Ordering::Relaxed);
    // SAFETY: all zeros is a valid `sigaction`, and the action is installed exactly as it was read.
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

/// Returns the overrun count in `reply`, limited to `c_int::MAX` as in the kernel.
pub(crate) fn count(reply: TimerReply) -> c_int {
    c_int::try_from(reply.overrun).unwrap_or(c_int::MAX)
}

/// Tells the simulator that the program has received a timer's signal, and returns the overrun
/// count. Returns `None` if the signal is not from a periodic timer of the simulator.
fn received(signal: c_int, code: c_int, timer: u32) -> Option<c_int> {
    (is_watched(signal) && code == libc::SI_TIMER).then_some(())?;
    request(TimerId::Posix(timer), TimerAction::Received).map(count)
}

/// Fills in the overrun count in the `info` of a received signal, if the signal is from a periodic
/// timer. Returns `signal`, which may be -1 after a failed call.
///
/// # Safety
///
/// `info` must be null or point to a valid `siginfo_t`.
pub(crate) unsafe fn fill_in(signal: c_int, info: *mut siginfo_t) -> c_int {
    // SAFETY: the caller passes null or a valid `siginfo_t`, which is larger than `TimerInfo`.
    let timer_info = || unsafe { info.cast::<TimerInfo>().as_mut() };
    if let Some(info) = is_watched(signal).then(timer_info).flatten() {
        info.overrun = received(signal, info.code, info.timer).unwrap_or(info.overrun);
    }
    signal
}

/// Fills in the overrun counts in the bytes that a program has read, if `fd` is a signalfd.
///
/// # Safety
///
/// `buffer` must be valid for reading and writing `size` bytes.
pub(crate) unsafe fn after_read(fd: c_int, buffer: *mut c_void, size: usize) {
    const ENTRY: usize = size_of::<signalfd_siginfo>();
    if WATCHED.load(Ordering::Relaxed) == 0 || !size.is_multiple_of(ENTRY) {
        return;
    }
    // SAFETY: all zeros is a valid `statfs`, and each entry lies within the `size` bytes of
    // `buffer`.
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
        // SAFETY: the program's arguments are valid for `sigwaitinfo`, so `info` is null or
        // writable.
        Some(unannounced::call(|| unsafe { fill_in(original(set, info), info) }))
    }
}
