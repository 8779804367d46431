//! Reads the variadic arguments of `execl` and its variants.
//!
//! Rust cannot define a variadic function, so these functions are declared with 64 arguments, more
//! than most programs pass. That works because the place of a pointer argument does not depend on
//! the number of arguments, and whatever follows the terminating null is ignored. A longer list
//! continues on the stack in the caller's frame, which the unwinder finds.

use std::ffi::{c_char, c_int, c_void};

use crate::processes::environment::Strings;
use crate::support::errno::fail;
use crate::support::scratch::with_words;

/// Where the arguments of `execl` lie on the stack on this CPU. Argument `i` is `i - INDEX_AT_CFA`
/// words above the canonical frame address (CFA), which the unwinder reports. Argument 0 is the
/// first after the path.
const INDEX_AT_CFA: isize = if cfg!(target_arch = "x86_64") {
    5
} else if cfg!(target_arch = "s390x") {
    4
} else if cfg!(target_arch = "powerpc64") {
    -5
} else {
    7
};

/// The index of the first argument in `execl`'s list that all supported CPUs pass on the stack.
/// Earlier arguments may be in registers.
const ON_STACK: usize = 7;

unsafe extern "C" {
    fn _Unwind_Backtrace(
        visit: extern "C" fn(*mut c_void, *mut c_void) -> c_int,
        argument: *mut c_void,
    ) -> c_int;
    fn _Unwind_GetCFA(context: *mut c_void) -> usize;
}

/// Returns the CFA of the stack frame that contains the address `local`.
fn frame_address(local: usize) -> usize {
    const CONTINUE: c_int = 0;
    const STOP: c_int = 4;
    extern "C" fn visit(context: *mut c_void, address: *mut c_void) -> c_int {
        // SAFETY: the unwinder passes a valid context, and the pointer to `address` from the call
        // below.
        let (frame, address) = unsafe { (_Unwind_GetCFA(context), &mut *address.cast::<usize>()) };
        if frame <= *address {
            return CONTINUE;
        }
        *address = frame;
        STOP
    }
    let mut address = local;
    // SAFETY: `visit` casts its argument back to a `usize`, and `address` outlives the call.
    unsafe { _Unwind_Backtrace(visit, (&raw mut address).cast()) };
    address
}

/// Calls `start` with the whole argument list of a function like `execl` as an array, and with the
/// address of the argument that follows the list's null.
///
/// # Safety
///
/// `declared` must be a local variable of the variadic function, and contain that function's
/// declared arguments after the path.
pub(crate) unsafe fn with_list(
    declared: &[*const c_char; 64],
    start: impl FnOnce(Strings, *const Strings) -> c_int,
) -> c_int {
    // Usually the null, and one argument after it, are among the declared arguments.
    if let Some(end) = declared.windows(2).position(|pair| pair[0].is_null()) {
        return start(declared.as_ptr(), declared[end + 1..].as_ptr().cast());
    }
    // The list is longer than the declaration, so find its continuation on the stack.
    let frame = frame_address(declared.as_ptr().addr());
    let list: Strings = std::ptr::with_exposed_provenance(frame);
    let list = list.wrapping_offset(-INDEX_AT_CFA);
    // SAFETY: at first the stack is read only as far as the declared arguments reach. If those are
    // found there, the program's list continues up to its null.
    let on_stack = |at: usize| unsafe { list.wrapping_add(at).read_volatile() };
    // Make sure that this is the right place: the declared arguments must be there too.
    if (ON_STACK..declared.len()).any(|at| on_stack(at) != declared[at]) {
        return fail(libc::E2BIG);
    }
    let argument = |at: usize| declared.get(at).copied().unwrap_or_else(|| on_stack(at));
    let count = (0..).take_while(|at| !argument(*at).is_null()).count();
    let started = with_words(count + 1, |copy| {
        let copy = copy.cast::<*const c_char>();
        // SAFETY: `copy` has `count + 1` zeroed words, so the last word stays null.
        (0..count).for_each(|at| unsafe { copy.add(at).write(argument(at)) });
        start(copy, list.wrapping_add(count + 1).cast())
    });
    started.unwrap_or_else(|| fail(libc::ENOMEM))
}
