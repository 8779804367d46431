//! Keeps a program from setting the host machine's clock, and from resetting the machine.
//!
//! Cluster software fences its own node, and tests often run as root. A private node may reset
//! itself: its `reboot` ends only its own namespaces, and its watchdog devices are `/dev/null`.

use std::ffi::{CStr, c_char, c_int, c_long, c_void};

use libc::{clockid_t, timespec, timeval, timex};
use quorate_preload_protocol::programs::{NAMESPACES, NODE_PREFIX};
use quorate_preload_protocol::reports::Fact;

use super::addresses;
use super::report::report_refusal;
use crate::processes::environment::{node, run_dir};
use crate::sockets::node_socket::open_in_cluster;
use crate::support::errno::{errno, fail, keeping_errno};
use crate::support::fd::{close, status};
use crate::support::interpose::interpose;
use crate::support::kernel::direct;
use crate::support::text::Text;

/// The prefix of the paths of the watchdog devices.
const WATCHDOG: &str = "/dev/watchdog";
/// The file through which root can reset the machine at once.
const SYSRQ: &str = "/proc/sysrq-trigger";

/// On a simulated node, reports the use of the function or file `what`, and fails with `EPERM`.
/// Elsewhere returns `None`, so that the call proceeds.
fn refuse(what: &str) -> Option<c_int> {
    run_dir()?;
    report_refusal(Fact::Forbidden(what), what);
    Some(fail(libc::EPERM))
}

/// Refuses `what` like `refuse`, except inside a private node, where a reset ends only that node.
fn refuse_unless_private(what: &str) -> Option<c_int> {
    // Only a private node has this file. It is opened just to see whether it exists.
    let mark = Text::new(format_args!("{NODE_PREFIX}{}/{NAMESPACES}", node()));
    let mark = open_in_cluster(run_dir()?, mark.as_str(), libc::O_PATH);
    close(mark);
    // A shell after `quorate env` belongs to a private node without being in its namespaces.
    if mark >= 0 && !addresses::is_in_namespace_of_machine() {
        return None;
    }
    refuse(what)
}

/// Refuses a call of `adjtimex` on a simulated node if the call would change the clock. Returns
/// `None` if the call may proceed.
///
/// # Safety
///
/// `state` must be null or point to a valid `timex`.
pub(crate) unsafe fn refuse_adjustment(state: *const timex) -> Option<c_int> {
    // SAFETY: the caller passes null or a valid `timex`.
    match unsafe { state.as_ref() }?.modes {
        0 | libc::ADJ_OFFSET_SS_READ => None,
        _ => refuse("adjtimex"),
    }
}

/// Refuses a system call on a simulated node if the call would set the clock or reset the machine.
/// Returns `None` if the call may proceed.
///
/// # Safety
///
/// The arguments must be valid for the system call `number`.
pub(crate) unsafe fn refuse_system_call(
    number: c_long,
    [a, b, c, ..]: [usize; 6],
) -> Option<c_int> {
    // SAFETY: in each arm, `number` fixes the types of the arguments, which the caller guarantees
    // to be valid for that system call.
    unsafe {
        match number {
            libc::SYS_reboot => refuse_unless_private("reboot"),
            libc::SYS_clock_settime => refuse("clock_settime"),
            libc::SYS_settimeofday => refuse("settimeofday"),
            libc::SYS_adjtimex => refuse_adjustment(a as _),
            libc::SYS_clock_adjtime => refuse_adjustment(b as _),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_open => refuse_opening(libc::AT_FDCWD, a as _, b as _),
            libc::SYS_openat => refuse_opening(a as _, b as _, c as _),
            libc::SYS_openat2 => refuse_opening(a as _, b as _, 0),
            _ => None,
        }
    }
}

/// Refuses to open a file that can reset the machine, because merely opening a watchdog starts its
/// timer. Returns `None` if the call may proceed.
pub(crate) fn refuse_opening(directory: c_int, path: *const c_char, flags: c_int) -> Option<c_int> {
    examine_opening(directory, path, flags, &mut None)
}

/// Like [`refuse_opening`], but stores the status in `regular` if the path names a regular file.
pub(crate) fn examine_opening(
    directory: c_int,
    path: *const c_char,
    flags: c_int,
    regular: &mut Option<libc::stat>,
) -> Option<c_int> {
    if path.is_null() || flags & (libc::O_PATH | libc::O_DIRECTORY) != 0 {
        return None;
    }
    run_dir()?;
    refuse_unless_private(keeping_errno(|| resetting_file(directory, path, regular))?)
}

/// Returns [`WATCHDOG`] or [`SYSRQ`] if `path`, relative to `directory`, leads to a file that can
/// reset the machine. Most paths cost one system call.
fn resetting_file(
    directory: c_int,
    path: *const c_char,
    regular: &mut Option<libc::stat>,
) -> Option<&'static str> {
    // SAFETY: all zeros is a valid `stat`. `path` is read here only after the kernel has read it as
    // a string.
    let (kind, name) = unsafe {
        let mut status: libc::stat = std::mem::zeroed();
        let found = direct!(SYS_newfstatat(
            directory,
            path,
            &raw mut status,
            libc::AT_SYMLINK_NOFOLLOW
        ));
        if found < 0 && errno() != libc::ENOENT {
            return None;
        }
        let kind = status.st_mode & libc::S_IFMT;
        *regular = (kind == libc::S_IFREG).then_some(status);
        (kind, CStr::from_ptr(path).to_bytes())
    };
    let last = name.rsplit(|byte| *byte == b'/').next()?;
    // Only a device, a link, or a file with a telling name is worth further system calls.
    let is_suspect = matches!(kind, libc::S_IFCHR | libc::S_IFLNK)
        || last.starts_with(b"watchdog")
        || last == b"sysrq-trigger";
    if !is_suspect {
        return None;
    }
    by_name(name).or_else(|| {
        // SAFETY: the kernel has accepted `path` as a string. `O_PATH` does not open a device.
        let file = unsafe { direct!(SYS_openat(directory, path, libc::O_PATH | libc::O_CLOEXEC)) };
        let found = by_descriptor(file);
        close(file);
        found
    })
}

/// Returns [`WATCHDOG`] or [`SYSRQ`] if `path` is that path, optionally followed by digits.
fn by_name(path: &[u8]) -> Option<&'static str> {
    [WATCHDOG, SYSRQ].into_iter().find(|start| {
        path.strip_prefix(start.as_bytes())
            .is_some_and(|rest| rest.iter().all(u8::is_ascii_digit))
    })
}

/// Returns [`WATCHDOG`] or [`SYSRQ`] if the descriptor `file` refers to a file that can reset the
/// machine, whichever path has led to it.
fn by_descriptor(file: c_int) -> Option<&'static str> {
    let status = status(file);
    let mut target = [0; 256];
    if status.st_mode & libc::S_IFMT == libc::S_IFCHR {
        let major = libc::major(status.st_rdev);
        let minor = libc::minor(status.st_rdev);
        // For a watchdog, the link leads to .../misc/watchdog or .../watchdog/watchdogN.
        let link = Text::new(format_args!("/sys/dev/char/{major}:{minor}"));
        let mut parts = read_link(&link, &mut target).split(|byte| *byte == b'/');
        if parts.any(|part| part == b"watchdog") {
            return Some(WATCHDOG);
        }
    }
    let link = Text::new(format_args!("/proc/thread-self/fd/{file}"));
    by_name(read_link(&link, &mut target))
}

/// Reads a symbolic link into `target`, and returns the bytes, which are empty after an error.
fn read_link<'a>(link: &Text, target: &'a mut [u8]) -> &'a [u8] {
    // SAFETY: the path is a NUL-terminated string, and the call is limited to the length of
    // `target`.
    let len = unsafe {
        direct!(SYS_readlinkat(
            libc::AT_FDCWD,
            link.as_c_str().as_ptr(),
            target.as_mut_ptr(),
            target.len()
        ))
    };
    target.get(..len as usize).unwrap_or_default()
}

interpose! {
    missing fail(libc::ENOSYS);

    fn reboot(command: c_int) -> c_int {
        refuse_unless_private("reboot")
    }

    fn clock_settime(clock: clockid_t, time: *const timespec) -> c_int {
        refuse("clock_settime")
    }

    fn settimeofday(time: *const timeval, zone: *const c_void) -> c_int {
        refuse("settimeofday")
    }

    fn adjtime(change: *const timeval, rest: *mut timeval) -> c_int {
        if change.is_null() { None } else { refuse("adjtime") }
    }
}
