//! Lets programs with sanitizers start, and records their reports for the run or the test.
//!
//! A report need not end the program, and the test may have redirected its standard error. So the sanitizers' hooks append a
//! line to the file of [`SANITIZER_LOG`], or else report it to the cluster. A runtime that is linked statically, as by clang, keeps its own hooks, and only
//! its fatal reports are recorded. With gcc's `-static-libasan` that requires `-rdynamic`.

use std::ffi::{CStr, c_char, c_void};

use quorate_preload_protocol::programs::SANITIZER_LOG;
use quorate_preload_protocol::reports::Cause;

use crate::limits::exits;
use crate::processes::environment::variable;
use crate::support::text::Text;
use crate::support::fd::iovec_of;
use crate::support::kernel::direct;

/// The most characters of a summary that fit into a report.
const LONGEST_LINE: usize = 180;

/// AddressSanitizer refuses to start unless it is the first library. It calls this function for its default options.
#[unsafe(no_mangle)]
extern "C" fn __asan_default_options() -> *const c_char {
    c"verify_asan_link_order=0".as_ptr()
}

/// Called before a report of AddressSanitizer. Looking up its symbols may take seconds, in which the program can be killed.
#[unsafe(no_mangle)]
extern "C" fn __asan_on_error() {
    record(c"AddressSanitizer: unfinished report");
    // SAFETY: the name is terminated, and the function has this type in <sanitizer/asan_interface.h>.
    unsafe {
        let own = libc::dlsym(libc::RTLD_NEXT, c"__asan_on_error".as_ptr());
        if !own.is_null() {
            std::mem::transmute::<*mut c_void, extern "C" fn()>(own)();
        }
    }
}

/// Called at the end of a report, to print its summary.
///
/// # Safety
///
/// `summary` is a string.
#[unsafe(no_mangle)]
unsafe extern "C" fn __sanitizer_report_error_summary(summary: *const c_char) {
    // SAFETY: by the contract. The runtime's function of this name has this type.
    unsafe {
        record(CStr::from_ptr(summary));
        let name = c"__sanitizer_report_error_summary";
        let own = libc::dlsym(libc::RTLD_NEXT, name.as_ptr());
        if !own.is_null() {
            std::mem::transmute::<*mut c_void, extern "C" fn(*const c_char)>(own)(summary);
        }
    }
}

/// UndefinedBehaviorSanitizer has no summary by default.
#[unsafe(no_mangle)]
extern "C" fn __ubsan_on_report() {
    record(c"UndefinedBehaviorSanitizer: runtime error");
}

pub(super) fn find_death_callback_setter() -> *mut c_void {
    let name = c"__sanitizer_set_death_callback";
    // SAFETY: the name is terminated.
    unsafe { libc::dlsym(libc::RTLD_DEFAULT, name.as_ptr()) }
}

extern "C" fn on_death() {
    record(c"a sanitizer has ended the process");
    // The sanitizer exits by a system call of its own, by default with this status.
    exits::of_self(Cause::Exit(1));
}

#[used]
#[unsafe(link_section = ".init_array")]
static WATCH_DEATH: extern "C" fn() = watch_death;

extern "C" fn watch_death() {
    if variable(SANITIZER_LOG).is_none() && !exits::is_unsupervised() {
        return;
    }
    // SAFETY: the name is terminated, and the function has this type in <sanitizer/common_interface_defs.h>.
    unsafe {
        let set = find_death_callback_setter();
        if !set.is_null() {
            std::mem::transmute::<*mut c_void, extern "C" fn(extern "C" fn())>(set)(on_death);
        }
    }
}

/// Makes the system calls itself, because a sanitizer intercepts their functions and holds its locks during a report.
fn record(line: &CStr) {
    let Some(path) = variable(SANITIZER_LOG) else {
        let line = line.to_str().unwrap_or_default().trim_end();
        let line = Text::new(format_args!("{line:.LONGEST_LINE$}"));
        return exits::of_self(Cause::Sanitizer(line.as_str()));
    };
    let parts = [line.to_bytes(), b"\n"].map(iovec_of);
    let flags = libc::O_WRONLY | libc::O_CREAT | libc::O_APPEND | libc::O_CLOEXEC;
    // SAFETY: the path is terminated, and both parts are readable.
    unsafe {
        let file = direct!(SYS_openat(libc::AT_FDCWD, path.as_ptr(), flags, 0o600));
        if file >= 0 {
            direct!(SYS_writev(file, parts.as_ptr(), parts.len()));
            direct!(SYS_close(file));
        }
    }
}
