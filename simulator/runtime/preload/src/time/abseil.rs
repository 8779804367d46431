//! Keeps Abseil, which is part of Node.js, from measuring the frequency of `rdtsc`.
//!
//! At a program's first contended lock, Abseil looks for that frequency in a file that few kernels
//! have. Without the file it sleeps ever longer, until two measurements agree. In virtual time they
//! agree only by chance, so the thread would sleep for up to 255 ms.

use std::ffi::{CStr, c_void};
use std::slice;

use libc::{c_char, c_int, dl_phdr_info};

use crate::support::errno::errno;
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
        // SAFETY: `has_both` uses its last argument only as an address.
        && unsafe { libc::dl_iterate_phdr(Some(has_both), path.cast_mut().cast()) } != 0
}

/// Returns 1 if one segment of `object` contains both the address `path` and [`MARK`].
unsafe extern "C" fn has_both(object: *mut dl_phdr_info, _: usize, path: *mut c_void) -> c_int {
    // SAFETY: the dynamic linker passes a valid description of a loaded object. The only segment
    // that is read is the one from which the kernel has just read `path`.
    unsafe {
        let object = &*object;
        let address = (path as u64).wrapping_sub(object.dlpi_addr);
        slice::from_raw_parts(object.dlpi_phdr, object.dlpi_phnum.into())
            .iter()
            .filter(|segment| segment.p_type == libc::PT_LOAD && segment.p_flags & libc::PF_W == 0)
            .find(|segment| address.wrapping_sub(segment.p_vaddr) < segment.p_memsz)
            .is_some_and(|segment| {
                let start = object.dlpi_addr.wrapping_add(segment.p_vaddr) as *const u8;
                let constants = slice::from_raw_parts(start, segment.p_memsz as usize);
                memchr::memmem::find(constants, MARK).is_some()
            })
            .into()
    }
}
