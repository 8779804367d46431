//! Reads the variadic arguments of `execl` and its variants.
//!
//! Rust cannot define a variadic function, so these are declared with more arguments than most programs pass: where a
//! function expects a pointer does not depend on their number, and what follows the null is not used. A longer list
//! continues in the caller's frame, which the unwinder finds.

use std::ffi::{c_char, c_int, c_void};

use crate::processes::environment::Strings;
use crate::support::errno::fail;
use crate::support::scratch::with_words;

/// The index in the list of the argument that would be at the canonical frame address (CFA), by the ABI. The path
/// precedes the list.
const INDEX_AT_CFA: isize = if cfg!(target_arch = "x86_64") {
    5
} else if cfg!(target_arch = "s390x") {
    4
} else if cfg!(target_arch = "powerpc64") {
    -5
} else {
    7
};

/// From this index on, arguments are on the stack with every ABI.
const ON_STACK: usize = 7;

unsafe extern "C" {
    fn _Unwind_Backtrace(
        visit: extern "C" fn(*mut c_void, *mut c_void) -> c_int,
        argument: *mut c_void,
    ) -> c_int;
    fn _Unwind_GetCFA(context: *mut c_void) -> usize;
}

/// The CFA of the frame that contains an address.
fn frame_address(local: usize) -> usize {
    const CONTINUE: c_int = 0;
    const STOP: c_int = 4;
    extern "C" fn visit(context: *mut c_void, address: *mut c_void) -> c_int {
        // SAFETY: the unwinder's context, and the variable below.
        let (frame, address) = unsafe { (_Unwind_GetCFA(context), &mut *address.cast::<usize>()) };
        if frame <= *address {
            return CONTINUE;
        }
        *address = frame;
        STOP
    }
    let mut address = local;
    // SAFETY: `visit` gets the type of argument that it expects.
    unsafe { _Unwind_Backtrace(visit, (&raw mut address).cast()) };
    address
}

/// Calls `start` with the whole list, and with the address of the argument that follows its null.
///
/// # Safety
///
/// `declared` is a local variable of the variadic function, and has its declared arguments after the path.
pub(crate) unsafe fn with_list(
    declared: &[*const c_char; 64],
    start: impl FnOnce(Strings, *const Strings) -> c_int,
) -> c_int {
    if let Some(end) = declared.windows(2).position(|pair| pair[0].is_null()) {
        return start(declared.as_ptr(), declared[end + 1..].as_ptr().cast());
    }
    let frame = frame_address(declared.as_ptr().addr());
    let list: Strings = std::ptr::with_exposed_provenance(frame);
    let list = list.wrapping_offset(-INDEX_AT_CFA);
    // SAFETY: the stack is read as far as for the declared arguments. If those are there, the list continues to its null.
    let on_stack = |at: usize| unsafe { list.wrapping_add(at).read_volatile() };
    if (ON_STACK..declared.len()).any(|at| on_stack(at) != declared[at]) {
        return fail(libc::E2BIG);
    }
    let argument = |at: usize| declared.get(at).copied().unwrap_or_else(|| on_stack(at));
    let count = (0..).take_while(|at| !argument(*at).is_null()).count();
    let started = with_words(count + 1, |copy| {
        let copy = copy.cast::<*const c_char>();
        // SAFETY: the copy has this many words before its null.
        (0..count).for_each(|at| unsafe { copy.add(at).write(argument(at)) });
        start(copy, list.wrapping_add(count + 1).cast())
    });
    started.unwrap_or_else(|| fail(libc::ENOMEM))
}
