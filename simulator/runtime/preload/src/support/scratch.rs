//! Temporary buffers without the allocator, freed also by cancellation.

use std::ffi::c_void;

use crate::support::cleanup::with_cleanup;

/// Words on the stack: enough for as many `pollfd` structures, or for a usual environment. A mapping would stay behind in
/// the parent of a `vfork`.
const WORDS: usize = 256;

#[repr(C)]
struct Mapping {
    address: *mut c_void,
    len: usize,
}

/// Calls `act` with this many zeroed words, or returns `None` if there is no memory.
pub(crate) fn with_words<R>(count: usize, act: impl FnOnce(*mut u64) -> R) -> Option<R> {
    if count <= WORDS {
        let mut words = [0_u64; WORDS];
        return Some(act(words.as_mut_ptr()));
    }
    let len = count.checked_mul(size_of::<u64>())?;
    // SAFETY: a new anonymous mapping.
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
    // SAFETY: the argument of `with_words`, whose frame still exists when this is called.
    let mapping = unsafe { &*argument.cast::<Mapping>() };
    // SAFETY: it was mapped there and is unmapped once.
    unsafe { libc::munmap(mapping.address, mapping.len) };
}
