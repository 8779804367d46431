//! Supplies `tsc_freq_khz`, the file in which some kernels state the frequency of `rdtsc`.
//!
//! Without that file, Abseil measures the frequency at a program's first contended lock, by sleeps
//! that double until two results agree. In virtual time they never agree, so the thread would sleep
//! for 255 ms where a real machine needs 3 ms. Node.js contains Abseil.

use std::arch::x86_64::_rdtsc;
use std::ffi::CStr;

use libc::{c_char, c_int};

use crate::files::open::memory_file;
use crate::support::cleanup::without_cancellation;
use crate::support::errno::errno;
use crate::support::text::Text;
use crate::time::clock::{Clock, kernel_now};

const PATH: &CStr = c"/sys/devices/system/cpu/cpu0/tsc_freq_khz";

/// The real nanoseconds for which the frequency is measured.
const INTERVAL: u64 = 1_000_000;

/// Returns `fd`, the result of an `open`, or a substitute if the call has missed the file.
///
/// # Safety
///
/// `path` must be the argument of that call, and `errno` must be as the call has left it.
pub(crate) unsafe fn after_open(path: *const c_char, flags: c_int, fd: c_int) -> c_int {
    let is_missing = fd < 0 && errno() == libc::ENOENT && flags & libc::O_ACCMODE == libc::O_RDONLY;
    // SAFETY: the kernel reports `ENOENT` only after it has read a string at `path`.
    if !is_missing || unsafe { CStr::from_ptr(path) } != PATH || Clock::current().is_none() {
        return fd;
    }
    let text = Text::new(format_args!("{}\n", kilohertz()));
    let closes_on_exec = flags & libc::O_CLOEXEC != 0;
    without_cancellation(|| memory_file(text.as_str().as_bytes(), closes_on_exec)).unwrap_or(fd)
}

fn kilohertz() -> u64 {
    let (start, first) = sample();
    while kernel_now(libc::CLOCK_MONOTONIC_RAW) < start + INTERVAL {}
    let (end, last) = sample();
    (last.wrapping_sub(first) as f64 * 1e6 / (end - start) as f64) as u64
}

/// Reads the kernel's clock and the counter at one moment.
fn sample() -> (u64, u64) {
    let attempts = [(); 3].map(|()| {
        let before = kernel_now(libc::CLOCK_MONOTONIC_RAW);
        // SAFETY: every x86-64 processor has this instruction.
        let ticks = unsafe { _rdtsc() };
        (
            kernel_now(libc::CLOCK_MONOTONIC_RAW) - before,
            (before, ticks),
        )
    });
    // The quickest attempt was not interrupted.
    let [a, b, c] = attempts;
    a.min(b).min(c).1
}
