//! Lets programs with sanitizers start, and records the sanitizers' reports for the run or the
//! test.
//!
//! A report need not end the program, and the test may have redirected the program's standard
//! error. So this library defines the sanitizers' hooks, which append a line to the file that
//! [`SANITIZER_LOG`] names, or else report the line to the cluster.
//!
//! A runtime that is linked statically, as by clang, keeps its own hooks, so only its fatal reports
//! are recorded. With gcc's `-static-libasan`, even that requires `-rdynamic`.

use std::ffi::{CStr, c_char, c_void};

use quorate_preload_protocol::programs::SANITIZER_LOG;
use quorate_preload_protocol::reports::Cause;

use crate::limits::exits;
use crate::processes::environment::variable;
use crate::support::fd::iovec_of;
use crate::support::kernel::direct;
use crate::support::text::Text;

/// The most characters of a sanitizer's summary that fit into a report to the cluster.
const LONGEST_LINE: usize = 180;

/// Returns default options for AddressSanitizer, which otherwise refuses to start unless it is the
/// first library.
#[unsafe(no_mangle)]
extern "C" fn __asan_default_options() -> *const c_char {
    c"verify_asan_link_order=0".as_ptr()
}

/// Records that AddressSanitizer is about to print a report. Looking up the report's symbols may
/// take seconds, in which the program can be killed.
#[unsafe(no_mangle)]
extern "C" fn __asan_on_error() {
    record(c"AddressSanitizer: unfinished report");
    // SAFETY: the name is a NUL-terminated string, and the function has this type in
    // `<sanitizer/asan_interface.h>`.
    unsafe {
        let own = libc::dlsym(libc::RTLD_NEXT, c"__asan_on_error".as_ptr());
        if !own.is_null() {
            std::mem::transmute::<*mut c_void, extern "C" fn()>(own)();
        }
    }
}

/// Records the summary line of a sanitizer's report, and then lets the sanitizer print it. A
/// sanitizer calls this hook at the end of a report.
///
/// # Safety
///
/// `summary` must be a NUL-terminated string.
#[unsafe(no_mangle)]
unsafe extern "C" fn __sanitizer_report_error_summary(summary: *const c_char) {
    // SAFETY: the caller passes a NUL-terminated string, and the runtime's function of this name
    // has this type.
    unsafe {
        record(CStr::from_ptr(summary));
        let name = c"__sanitizer_report_error_summary";
        let own = libc::dlsym(libc::RTLD_NEXT, name.as_ptr());
        if !own.is_null() {
            std::mem::transmute::<*mut c_void, extern "C" fn(*const c_char)>(own)(summary);
        }
    }
}

/// Records a report of UndefinedBehaviorSanitizer, which prints no summary line by default.
#[unsafe(no_mangle)]
extern "C" fn __ubsan_on_report() {
    record(c"UndefinedBehaviorSanitizer: runtime error");
}

/// Returns the address of `__sanitizer_set_death_callback`, or null if the process has no
/// sanitizer.
pub(super) fn find_death_callback_setter() -> *mut c_void {
    let name = c"__sanitizer_set_death_callback";
    // SAFETY: `name` is a NUL-terminated string.
    unsafe { libc::dlsym(libc::RTLD_DEFAULT, name.as_ptr()) }
}

extern "C" fn on_death() {
    record(c"a sanitizer has ended the process");
    // The sanitizer exits by a system call of its own, by default with this status.
    exits::report_own_failure(Cause::Exit(1));
}

#[used]
#[unsafe(link_section = ".init_array")]
static WATCH_DEATH: extern "C" fn() = watch_death;

/// Asks the program's sanitizer, if there is one, to call [`on_death`] before it ends the process.
/// Runs when the library is loaded.
extern "C" fn watch_death() {
    if variable(SANITIZER_LOG).is_none() && !exits::is_unsupervised() {
        return;
    }
    // SAFETY: the address is checked not to be null, and the function has this type in
    // `<sanitizer/common_interface_defs.h>`.
    unsafe {
        let set = find_death_callback_setter();
        if !set.is_null() {
            std::mem::transmute::<*mut c_void, extern "C" fn(extern "C" fn())>(set)(on_death);
        }
    }
}

/// Appends a line to the sanitizer log, or else reports the line to the cluster. This makes direct
/// system calls, because a sanitizer intercepts the C library's functions, and holds its locks
/// during a report.
fn record(line: &CStr) {
    let Some(path) = variable(SANITIZER_LOG) else {
        let line = line.to_str().unwrap_or_default().trim_end();
        let line = Text::new(format_args!("{line:.LONGEST_LINE$}"));
        return exits::report_own_failure(Cause::Sanitizer(line.as_str()));
    };
    let parts = [line.to_bytes(), b"\n"].map(iovec_of);
    let flags = libc::O_WRONLY | libc::O_CREAT | libc::O_APPEND | libc::O_CLOEXEC;
    // SAFETY: `path` is a NUL-terminated string, and both parts describe live slices.
    unsafe {
        let file = direct!(SYS_openat(libc::AT_FDCWD, path.as_ptr(), flags, 0o600));
        if file >= 0 {
            direct!(SYS_writev(file, parts.as_ptr(), parts.len()));
            direct!(SYS_close(file));
        }
    }
}
