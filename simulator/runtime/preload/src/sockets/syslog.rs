//! Interposes `syslog`, so that a program's messages go to the run's output and not to the
//! machine's journal.
//!
//! The C library connects to `/dev/log` by an internal call that cannot be interposed, so this
//! module replaces the logging functions as a whole. Like the originals, these functions allocate.
//! On a node without the socket [`SYSLOG`], the message goes to the original `syslog`.

use std::ffi::{CStr, VaList, c_char, c_int};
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

unsafe extern "C" {
    fn vasprintf(text: *mut *mut c_char, format: *const c_char, list: VaList<'_>) -> c_int;
}

/// The name that the program has passed to `openlog`, or null.
static NAME: AtomicPtr<c_char> = AtomicPtr::new(null_mut());
/// The options that the program has passed to `openlog`.
static OPTIONS: AtomicI32 = AtomicI32::new(0);

declare_original!(syslog(c_int, *const c_char, ...) -> ());

/// Logs a message, unless the log mask excludes its priority.
///
/// # Safety
///
/// The arguments must be valid for the C library's function of this name.
#[unsafe(no_mangle)]
unsafe extern "C-unwind" fn vsyslog(priority: c_int, format: *const c_char, list: VaList<'_>) {
    let reason = errno();
    let mut text = null_mut();
    // SAFETY: the mask 0 changes nothing, and the program's list matches its format. Once
    // `vasprintf` has succeeded, `text` is a string from `malloc`, which is freed once.
    without_cancellation(|| unsafe {
        let is_wanted = libc::setlogmask(0) & (1 << (priority & libc::LOG_PRIMASK)) != 0;
        if !is_wanted || vasprintf(&mut text, format, list) < 0 {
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
        let text = text.trim_suffix(b"\n");
        let parts = [name, b": ", text, b"\n"].map(iovec_of);
        if OPTIONS.load(Relaxed) & libc::LOG_PERROR != 0 {
            direct!(SYS_writev(libc::STDERR_FILENO, parts.as_ptr(), parts.len()));
        }
        direct!(SYS_writev(socket, parts.as_ptr(), parts.len()));
    }
}

/// # Safety
///
/// The arguments must be valid for the C library's function of this name.
#[unsafe(no_mangle)]
unsafe extern "C-unwind" fn syslog(priority: c_int, format: *const c_char, list: ...) {
    // SAFETY: the program's list matches its format.
    unsafe { vsyslog(priority, format, list) }
}

/// # Safety
///
/// The arguments must be valid for the C library's function of this name.
#[unsafe(no_mangle)]
unsafe extern "C-unwind" fn __syslog_chk(
    priority: c_int,
    _flag: c_int,
    format: *const c_char,
    list: ...
) {
    // SAFETY: the program's list matches its format.
    unsafe { vsyslog(priority, format, list) }
}

/// # Safety
///
/// The arguments must be valid for the C library's function of this name.
#[unsafe(no_mangle)]
unsafe extern "C-unwind" fn __vsyslog_chk(
    priority: c_int,
    _flag: c_int,
    format: *const c_char,
    list: VaList<'_>,
) {
    // SAFETY: the program's list matches its format.
    unsafe { vsyslog(priority, format, list) }
}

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
}
