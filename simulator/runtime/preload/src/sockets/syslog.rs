//! Interposes `syslog`, so that a program's messages go to the run's output and not to the
//! machine's journal.
//!
//! The C library connects to `/dev/log` by an internal call that cannot be interposed, so this
//! module replaces the logging functions as a whole. Like the originals, these functions allocate.
//! On a node without the socket [`SYSLOG`], the message goes to the original `syslog`.
//!
//! Rust cannot define a variadic function. `syslog` is therefore declared with more arguments than
//! a message has, and passes all of them to `asprintf`, which expects each argument in the same
//! register or stack slot.

use std::ffi::{CStr, c_char, c_int, c_void};
use std::ptr::null_mut;
use std::sync::atomic::{AtomicI32, AtomicPtr, Ordering::Relaxed};

use quorate_preload_protocol::programs::SYSLOG;

use crate::processes::environment::{program_name, run_dir};
use crate::sockets::node_socket;
use crate::support::cleanup::without_cancellation;
use crate::support::errno::{errno, set_errno};
use crate::support::fd::{close, iovec_of};
use crate::support::interpose::{declare_original, interpose};
use crate::support::kernel::direct;

/// A C `va_list`, which is passed as a pointer on all supported CPUs.
type VaList = *mut c_void;

unsafe extern "C" {
    fn asprintf(text: *mut *mut c_char, format: *const c_char, ...) -> c_int;
    fn __asprintf_chk(text: *mut *mut c_char, flag: c_int, format: *const c_char, ...) -> c_int;
    fn vasprintf(text: *mut *mut c_char, format: *const c_char, list: VaList) -> c_int;
}

/// The number of integer and pointer arguments after the format that this library's `syslog`
/// declares.
const WORDS: usize = 48;

/// The name that the program has passed to `openlog`, or null.
static NAME: AtomicPtr<c_char> = AtomicPtr::new(null_mut());
/// The options that the program has passed to `openlog`.
static OPTIONS: AtomicI32 = AtomicI32::new(0);

declare_original!(syslog(c_int, *const c_char, ...) -> ());

/// Logs a message, unless the log mask excludes its priority. `format` allocates the message's
/// text, as `asprintf` does.
fn log(priority: c_int, format: impl FnOnce(*mut *mut c_char) -> c_int) {
    let reason = errno();
    let mut text = null_mut();
    // SAFETY: the mask 0 changes nothing. Once `format` has succeeded, `text` is a string from
    // `malloc`, which is freed once.
    without_cancellation(|| unsafe {
        let is_wanted = libc::setlogmask(0) & (1 << (priority & libc::LOG_PRIMASK)) != 0;
        if !is_wanted || format(&mut text) < 0 {
            return;
        }
        if let Some(socket) = connect() {
            send(socket, CStr::from_ptr(text).to_bytes());
            close(socket);
        } else if let Some(original) = syslog::original() {
            original(priority, c"%s".as_ptr(), text);
        }
        libc::free(text.cast());
    });
    set_errno(reason);
}

/// Returns a new socket that is connected to the node's log, or `None` if the node has no such
/// socket.
fn connect() -> Option<c_int> {
    let directory = run_dir()?;
    let kind = libc::SOCK_DGRAM | libc::SOCK_CLOEXEC;
    // SAFETY: `socket` takes no pointers.
    let socket = unsafe { direct!(SYS_socket(libc::AF_UNIX, kind, 0)) };
    if node_socket::connect(socket, directory, false, SYSLOG.as_bytes()) == 0 {
        return Some(socket);
    }
    close(socket);
    None
}

/// Sends a line with the program's name and `text` to the node's log. The line has no process id,
/// which would differ between two runs of one seed.
fn send(socket: c_int, text: &[u8]) {
    let name = NAME.load(Relaxed);
    // SAFETY: the program must keep the name that it gave to `openlog` valid, and all parts
    // describe live slices.
    unsafe {
        let name = if name.is_null() {
            program_name()
        } else {
            CStr::from_ptr(name).to_bytes()
        };
        let text = text.strip_suffix(b"\n").unwrap_or(text);
        let parts = [name, b": ", text, b"\n"].map(iovec_of);
        if OPTIONS.load(Relaxed) & libc::LOG_PERROR != 0 {
            direct!(SYS_writev(libc::STDERR_FILENO, parts.as_ptr(), parts.len()));
        }
        direct!(SYS_writev(socket, parts.as_ptr(), parts.len()));
    }
}

/// Returns whether this library's `syslog` certainly passes on all arguments that `format` reads,
/// that is, whether they fit into [`WORDS`] words. A `long double` can take three words.
fn fits(format: &CStr) -> bool {
    let is_modifier = |byte: &&u8| b"0123456789.-+ #'$*L".contains(byte);
    let conversions = format.to_bytes().split(|byte| *byte == b'%').skip(1);
    // Count one word for each `%`, and two more for each `*` or `L` among its modifiers.
    let words = conversions.map(|rest| {
        1 + 2 * rest
            .iter()
            .take_while(is_modifier)
            .filter(|byte| b"*L".contains(byte))
            .count()
    });
    words.sum::<usize>() <= WORDS
}

/// Defines `syslog` or one of its variants, with 48 integer and 8 floating-point arguments.
/// `$print` is the variant of `asprintf` that formats the message.
macro_rules! define_variadic {
    ($name:ident($($flag:ident)?) by $print:ident) => {
        define_variadic!($name($($flag)?) by $print,
            a0 a1 a2 a3 a4 a5 a6 a7 b0 b1 b2 b3 b4 b5 b6 b7 c0 c1 c2 c3 c4 c5 c6 c7
            d0 d1 d2 d3 d4 d5 d6 d7 e0 e1 e2 e3 e4 e5 e6 e7 f0 f1 f2 f3 f4 f5 f6 f7, x0 x1 x2 x3 x4 x5 x6 x7);
    };
    ($name:ident($($flag:ident)?) by $print:ident, $($word:ident)*, $($float:ident)*) => {
        /// # Safety
        ///
        /// The arguments must be valid for the C library's function of this name.
        #[unsafe(no_mangle)]
        unsafe extern "C-unwind" fn $name(priority: c_int, $($flag: c_int,)? format: *const c_char, $($word: usize,)* $($float: f64),*) {
            // SAFETY: `format` is the program's string, and `fits` ensures that all arguments that
            // it reads are passed on.
            log(priority, |text| unsafe {
                if fits(CStr::from_ptr(format)) {
                    $print(text, $($flag,)? format, $($word,)* $($float),*)
                } else {
                    asprintf(text, c"%s (too many arguments for Quorate's syslog)".as_ptr(), format)
                }
            });
        }
    };
}

define_variadic!(syslog() by asprintf);
define_variadic!(__syslog_chk(flag) by __asprintf_chk);

interpose! {
    missing ();

    fn openlog(name: *const c_char, options: c_int, facility: c_int) -> () {
        if !name.is_null() {
            NAME.store(name.cast_mut(), Relaxed);
        }
        OPTIONS.store(options, Relaxed);
        None
    }

    fn closelog() -> () {
        NAME.store(null_mut(), Relaxed);
        None
    }

    fn vsyslog(priority: c_int, format: *const c_char, list: VaList) -> () {
        // SAFETY: the program passes a format and a matching `va_list`, as vsyslog(3) requires.
        log(priority, |text| unsafe { vasprintf(text, format, list) });
        Some(())
    }

    fn __vsyslog_chk(priority: c_int, flag: c_int, format: *const c_char, list: VaList) -> () {
        // SAFETY: the program passes a format and a matching `va_list`, as vsyslog(3) requires.
        unsafe { vsyslog(priority, format, list) };
        Some(())
    }
}
