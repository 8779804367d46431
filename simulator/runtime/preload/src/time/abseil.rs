//! Keeps Abseil, which is part of Node.js, from measuring the frequency of `rdtsc`.
//!
//! At a program's first contended lock, Abseil looks for that frequency in a file that few kernels
//! have. Without the file it sleeps ever longer, until two measurements agree. In virtual time they
//! agree only by chance, so the thread would sleep for up to 255 ms.

use std::ffi::CStr;
use std::ops::Range;

use libc::{c_char, c_int};

use crate::support::errno::{errno, keeping_errno};
use crate::support::fd::close;
use crate::support::kernel::direct;
use crate::time::clock::Clock;

const FREQUENCY_FILE: &CStr = c"/sys/devices/system/cpu/cpu0/tsc_freq_khz";

/// A file with one positive number, by default 1,048,576, which passes for a frequency in kHz. No
/// value is right in virtual time. A file of our own would need system calls that the program's
/// seccomp filter or its `RLIMIT_FSIZE` may forbid.
pub(crate) const SUBSTITUTE: &CStr = c"/proc/sys/fs/pipe-max-size";

/// A message of the code that measures. Abseil is often linked in, and its symbols are stripped.
const MARK: &[u8] = b"clock_gettime() failed";

/// Returns whether the `open` that has just returned `fd` was Abseil's vain search for the file.
/// Other programs must not find it, because they might then prefer `rdtsc` to the virtual clock.
///
/// # Safety
///
/// `path` must be the argument of that call, and `errno` must be as the call has left it.
pub(crate) unsafe fn misses_frequency(path: *const c_char, flags: c_int, fd: c_int) -> bool {
    fd < 0
        && errno() == libc::ENOENT
        && flags & !libc::O_CLOEXEC == libc::O_RDONLY
        // SAFETY: the kernel reports `ENOENT` only after it has read a string at `path`.
        && unsafe { CStr::from_ptr(path) } == FREQUENCY_FILE
        && Clock::current().is_some()
        && keeping_errno(|| constants_around(path as usize)).is_some_and(|range| {
            // SAFETY: the range is readable, and stays mapped while the caller uses `path` in it.
            let constants = unsafe { std::slice::from_raw_parts(range.start as _, range.len()) };
            memchr::memmem::find(constants, MARK).is_some()
        })
}

/// Returns the mapping that contains `address`, if it is read-only. Asking the dynamic linker would
/// take a lock whose holder may be waiting for Abseil.
fn constants_around(address: usize) -> Option<Range<usize>> {
    let path = c"/proc/thread-self/maps".as_ptr();
    // SAFETY: `path` is a NUL-terminated string.
    let file = unsafe { direct!(SYS_openat(libc::AT_FDCWD, path, libc::O_CLOEXEC)) };
    let (mut chunk, mut line, mut column, mut found) = ([0_u8; 512], [0_u8; 36], 0, None);
    while found.is_none()
        // SAFETY: the read is limited to the length of the local array `chunk`.
        && let size @ 1.. = unsafe { direct!(SYS_read(file, chunk.as_mut_ptr(), chunk.len())) }
    {
        for &byte in &chunk[..size as usize] {
            if byte == b'\n' {
                found = found.or_else(|| read_only_range(&line).filter(|it| it.contains(&address)));
                column = 0;
            } else if let Some(place) = line.get_mut(column) {
                (*place, column) = (byte, column + 1);
            }
        }
    }
    close(file);
    found
}

/// Parses the beginning of a line of `maps`, such as `400000-452000 r-xp`.
fn read_only_range(line: &[u8]) -> Option<Range<usize>> {
    let (range, _) = str::from_utf8(line).ok()?.split_once(" r-")?;
    let (start, end) = range.split_once('-')?;
    Some(usize::from_str_radix(start, 16).ok()?..usize::from_str_radix(end, 16).ok()?)
}
