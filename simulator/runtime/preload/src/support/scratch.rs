//! Temporary buffers that need no allocator, and are freed even if the thread is cancelled.

use std::ffi::c_void;

use crate::support::cleanup::with_cleanup;

/// The size, in 64-bit words, up to which `with_words` puts a temporary buffer on the stack. That
/// is enough for 256 `pollfd` structures, or for a typical environment. A larger buffer comes from
/// `mmap`, and leaks in the parent if the child of a `vfork` executes a program.
const WORDS: usize = 256;

/// A temporary buffer from `mmap`, as the argument of the cleanup handler `unmap`. `len` is in
/// bytes.
#[repr(C)]
struct Mapping {
    address: *mut c_void,
    len: usize,
}

/// Calls `act` with a buffer of `count` zeroed 64-bit words. Returns `None` if there is no memory.
pub(crate) fn with_words<R>(count: usize, act: impl FnOnce(*mut u64) -> R) -> Option<R> {
    if count <= WORDS {
        let mut words = [0_u64; WORDS];
        return Some(act(words.as_mut_ptr()));
    }
    let len = count.checked_mul(size_of::<u64>())?;
    // SAFETY: a new anonymous mapping at an address of the kernel's choice affects no existing
    // memory.
    let address = unsafe {
        libc::mmap(
            std::ptr::null_mut(),
            len,
            libc::PROT_READ | libc::PROT_WRITE,
            libc::MAP_PRIVATE | libc::MAP_ANONYMOUS,
            -1,
            0,
        )
    };
    if address == libc::MAP_FAILED {
        return None;
    }
    let mut mapping = Mapping { address, len };
    let argument = std::ptr::from_mut(&mut mapping).cast();
    Some(with_cleanup(unmap, argument, || act(address.cast())))
}

extern "C-unwind" fn unmap(argument: *mut c_void) {
    // SAFETY: `argument` points to the `Mapping` in the frame of `with_words`, which still exists
    // while its cleanup handler runs.
    let mapping = unsafe { &*argument.cast::<Mapping>() };
    // SAFETY: `with_words` has mapped this range, and this handler runs once, after its last use.
    unsafe { libc::munmap(mapping.address, mapping.len) };
}
