//! Reports the failure of a process that a test or a shell has started on a node.
//!
//! The programs of `quorate run` have a launcher, which gets their exit statuses. Any other process
//! leaves its status to a parent that may never ask, and a daemon leaves it to nobody. So such a
//! process tells the cluster itself when it exits with an error, crashes, or has a sanitizer's
//! report.

use std::ffi::{c_int, c_void};
use std::os::unix::process::parent_id;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering::Relaxed};

use quorate_preload_protocol::programs::{ATTACHED, BACKTRACE, CLIENT_LIBRARIES, program_id};
use quorate_preload_protocol::reports::{Cause, Ending, Fact, ProcessRole};

use super::report::{own_name, report};
use crate::processes::environment::{FIRST_PROCESS, any_run_dir, is_check, variable};
use crate::processes::first_process;
use crate::processes::linkage::requires_any;
use crate::support::interpose::interpose;

/// Whether this process reports its own failures.
static ARE_REPORTED: AtomicBool = AtomicBool::new(false);
/// Whether this process must not tell the cluster of a nonzero exit status. It is set when the
/// program installs a seccomp filter, which could turn the report into a crash.
static IS_EXIT_OMITTED: AtomicBool = AtomicBool::new(false);
/// Whether this process was linked with a client library of corosync.
static IS_LINKED: AtomicBool = AtomicBool::new(false);
/// The id of the process that has loaded this library. A forked child inherits the value, and knows
/// that it was forked because its own id differs.
static LOADER: AtomicI32 = AtomicI32::new(0);
/// The session id at the time when this library was loaded. A forked child with another session id
/// has detached itself, as a daemon does.
static SESSION: AtomicI32 = AtomicI32::new(0);

unsafe extern "C" {
    fn on_exit(handler: extern "C" fn(c_int, *mut c_void), argument: *mut c_void) -> c_int;
}

#[used]
#[unsafe(link_section = ".init_array")]
static START: extern "C" fn() = start;

/// Runs when the library is loaded, and registers a handler that reports the exit status.
extern "C" fn start() {
    extern "C" fn at_exit(status: c_int, _: *mut c_void) {
        report_exit_status(status);
    }
    if !is_unsupervised() {
        return;
    }
    IS_LINKED.store(requires_any(&CLIENT_LIBRARIES), Relaxed);
    // SAFETY: `getpid` and `getsid` take no pointers. The handler ignores its argument, and a
    // preloaded library is never unloaded.
    unsafe {
        LOADER.store(libc::getpid(), Relaxed);
        SESSION.store(libc::getsid(0), Relaxed);
        on_exit(at_exit, std::ptr::null_mut());
    }
    ARE_REPORTED.store(true, Relaxed);
}

/// Returns whether this process has to report its own failure: it runs on a node, but `quorate run`
/// has not started it. Call this only from constructors, because it uses `dlopen`.
pub(crate) fn is_unsupervised() -> bool {
    // `quorate run` sets the variable `BACKTRACE` for the programs that it supervises.
    if any_run_dir().is_none() || variable(BACKTRACE).is_some() || is_check() {
        return false;
    }
    // The test's own process does not report. It opens this library with `RTLD_LOCAL`, which keeps
    // the library's symbols out of the program's scope.
    // SAFETY: the name is a NUL-terminated string, and `dlopen` of null loads nothing.
    unsafe {
        let program = libc::dlopen(std::ptr::null(), libc::RTLD_LAZY);
        !libc::dlsym(program, c"quorate_is_preloaded".as_ptr()).is_null()
    }
}

pub(crate) fn are_reported() -> bool {
    ARE_REPORTED.load(Relaxed)
}

/// Reports a failure of this process, unless `quorate run` has started the program, and so learns
/// of the failure by itself.
pub(crate) fn report_own_failure(cause: Cause<'_>) {
    if !are_reported() {
        return;
    }
    let [attached, first] =
        [variable(ATTACHED), FIRST_PROCESS.get()].map(|it| Some(it?.to_bytes()));
    report(Fact::Ends(Ending {
        process: std::process::id(),
        parent: parent_id(),
        program: program_id(attached, first),
        kinship: kinship(),
        is_linked: IS_LINKED.load(Relaxed),
        name: own_name().as_str(),
        cause,
    }));
}

/// Classifies this process for a failure report: as the one that Quorate has started, as a daemon
/// that has forked and left its session, or as any other process.
fn kinship() -> ProcessRole {
    // SAFETY: `getpid` and `getsid` take no pointers.
    let (process, session) = unsafe { (libc::getpid(), libc::getsid(0)) };
    if process != LOADER.load(Relaxed) && session != SESSION.load(Relaxed) {
        ProcessRole::Detached
    } else if FIRST_PROCESS.get().is_some() && !first_process::is_descendant() {
        ProcessRole::First
    } else {
        ProcessRole::Child
    }
}

/// Reports the error of a child, so that the cluster can tell whether this process passes it on.
pub(super) fn report_child_error(child: u32, status: c_int) {
    if !IS_EXIT_OMITTED.load(Relaxed) {
        let parent = std::process::id();
        report(Fact::ChildFailed {
            parent,
            child,
            status,
        });
    }
}

pub(super) fn omit_exit() {
    IS_EXIT_OMITTED.store(true, Relaxed);
}

/// Reports that this process exits with `status`, unless that is a success.
pub(crate) fn report_exit_status(status: c_int) {
    // The kernel keeps only the lowest byte of an exit status.
    let status = status & 0xff;
    if status != 0 && !IS_EXIT_OMITTED.load(Relaxed) {
        report_own_failure(Cause::Exit(status));
    }
}

interpose! {
    missing ();

    fn _exit(status: c_int) -> () {
        report_exit_status(status);
        None
    }

    fn _Exit(status: c_int) -> () {
        report_exit_status(status);
        None
    }
}
