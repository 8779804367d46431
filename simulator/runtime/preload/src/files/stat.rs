//! Interposes `stat` and its variants, so that they show the times from the
//! [ledger](quorate_preload_protocol::ledger).

use std::cell::Cell;
use std::sync::atomic::Ordering::Relaxed;

use libc::{c_char, c_int, c_uint, c_void};
use quorate_preload_protocol::disks::FileId;
use quorate_preload_protocol::ledger::FileTime::{self, Access, Birth, Change, Modification};

use crate::descriptors::close::refusal;
use crate::support::errno::fail;
use crate::support::interpose::interpose;
use crate::time::ledger::{self, TICK, date_of, timespec_at};

/// The nanoseconds by which a test's changes can move a file's time while virtual time stands still.
const SAME_MOMENT: u64 = 10_000_000;

/// Returns the time to show for the kernel's time `kernel`, or `None` if that stays. `changed` is
/// the kernel's ctime.
fn shown(file: FileId, time: FileTime, kernel: i64, changed: i64) -> Option<libc::timespec> {
    let (clock, ledger) = ledger::readable()?;
    let slot = ledger::slot(ledger, file);
    // The next change must get a later time than the one that this program sees.
    if slot
        .known()
        .is_some_and(|it| ledger::now(clock) - it.changed_at.load(Relaxed) < TICK)
    {
        ledger::tick();
    }
    let estimate = || {
        // A test has set an mtime that is later than the ctime, so it stays.
        let is_stamp = time != Modification || kernel <= changed;
        let mut date = is_stamp.then(|| ledger::estimate(kernel))??;
        if let Some(entry) = ledger::writable().map(|_| slot.claim()) {
            if entry.last(time).abs_diff(date) < SAME_MOMENT {
                date = date.max(entry.last(time) + TICK);
            }
            // A second call must give the same result.
            entry.record(time, kernel, date);
        }
        Some(date)
    };
    slot.recorded(time, kernel)
        .or_else(estimate)
        .map(timespec_at)
}

/// Returns whether a file with this ctime may have changed during the run. For all others, a lookup
/// would only cost a page fault.
fn is_young(seconds: i64) -> bool {
    ledger::pay_for_start();
    ledger::readable()
        .is_some_and(|(_, ledger)| date_of(seconds, ledger::SECOND) > ledger.began.load(Relaxed))
}

/// Replaces the times that a call has written to `status`. Returns `result`, that call's result.
///
/// # Safety
///
/// `status` must be valid if `result` is 0.
pub(crate) unsafe fn after_stat(result: c_int, status: *mut libc::stat) -> c_int {
    // SAFETY: the caller guarantees that `status` is valid after a success.
    let status = (result == 0).then(|| unsafe { &mut *status });
    if let Some(status) = status.filter(|it| is_young(it.st_ctime)) {
        let file = (status.st_dev, status.st_ino);
        let changed = date_of(status.st_ctime, status.st_ctime_nsec);
        for (time, seconds, rest) in [
            (Change, &mut status.st_ctime, &mut status.st_ctime_nsec),
            (
                Modification,
                &mut status.st_mtime,
                &mut status.st_mtime_nsec,
            ),
            (Access, &mut status.st_atime, &mut status.st_atime_nsec),
        ] {
            if let Some(date) = shown(file, time, date_of(*seconds, *rest), changed) {
                (*seconds, *rest) = (date.tv_sec, date.tv_nsec);
            }
        }
    }
    result
}

/// Does for `statx` what [`after_stat`] does.
///
/// # Safety
///
/// `status` must be valid if `result` is 0.
pub(crate) unsafe fn after_statx(result: c_int, status: *mut libc::statx) -> c_int {
    // SAFETY: the caller guarantees that `status` is valid after a success.
    let status = (result == 0).then(|| unsafe { &mut *status });
    if let Some(status) = status.filter(|it| is_young(it.stx_ctime.tv_sec)) {
        let device = libc::makedev(status.stx_dev_major, status.stx_dev_minor);
        let file = (device, status.stx_ino);
        let date = |stamp: &libc::statx_timestamp| date_of(stamp.tv_sec, stamp.tv_nsec.into());
        let changed = date(&status.stx_ctime);
        for (time, stamp) in [
            (Change, &mut status.stx_ctime),
            (Modification, &mut status.stx_mtime),
            (Access, &mut status.stx_atime),
            (Birth, &mut status.stx_btime),
        ] {
            if let Some(date) = shown(file, time, date(stamp), changed) {
                (stamp.tv_sec, stamp.tv_nsec) = (date.tv_sec, date.tv_nsec as u32);
            }
        }
    }
    result
}

/// Defines replacements for functions that fill a `struct stat`. Each has a second name for large
/// files. The arguments are those before and after the `struct stat`.
macro_rules! interpose_stats {
    ($($name:ident $large:ident $arguments:tt $(if $refusal:expr)?;)*) => {$(
        interpose_stats!($name $arguments $($refusal)?);
        interpose_stats!($large $arguments $($refusal)?);
    )*};
    ($name:ident ($($argument:ident: $type:ty),* $(; $flags:ident)?) $($refusal:expr)?) => {
        interpose! {
            missing fail(libc::ENOSYS);

            fn $name($($argument: $type,)* status: *mut libc::stat $(, $flags: c_int)?) -> c_int {
                let original = $name::original()?;
                // SAFETY: the program's arguments are valid for the original, and are passed on
                // unchanged.
                None$(.or($refusal))?.or_else(|| Some(unsafe { after_stat(original($($argument,)* status $(, $flags)?), status) }))
            }
        }
    };
}

// Programs use `fstat` to find out which descriptors are open. Those that were built before glibc
// 2.33 call the functions with a version.
interpose_stats! {
    stat stat64 (path: *const c_char);
    lstat lstat64 (path: *const c_char);
    fstat fstat64 (fd: c_int) if refusal(fd);
    fstatat fstatat64 (dir: c_int, path: *const c_char; flags);
    __xstat __xstat64 (version: c_int, path: *const c_char);
    __lxstat __lxstat64 (version: c_int, path: *const c_char);
    __fxstat __fxstat64 (version: c_int, fd: c_int);
    __fxstatat __fxstatat64 (version: c_int, dir: c_int, path: *const c_char; flags);
}

type Visitor =
    unsafe extern "C-unwind" fn(*const c_char, *mut libc::stat, c_int, *mut c_void) -> c_int;

thread_local! {
    /// The program's function for this thread's innermost `nftw`.
    static VISITOR: Cell<Option<Visitor>> = const { Cell::new(None) };
}

unsafe extern "C-unwind" fn visit(
    path: *const c_char,
    status: *mut libc::stat,
    kind: c_int,
    place: *mut c_void,
) -> c_int {
    const FTW_NS: c_int = 3;
    let visitor = VISITOR.get();
    // SAFETY: the arguments are those of `nftw`, which has filled in `status` unless it says `FTW_NS`.
    let result = visitor.map_or(0, |visitor| unsafe {
        after_stat((kind == FTW_NS).into(), status);
        visitor(path, status, kind, place)
    });
    VISITOR.set(visitor);
    result
}

interpose! {
    missing fail(libc::ENOSYS);

    fn nftw(path: *const c_char, visitor: Option<Visitor>, descriptors: c_int, flags: c_int) -> c_int {
        VISITOR.set(visitor);
        // SAFETY: the program's arguments are valid for `nftw`, and `visit` calls its function.
        Some(unsafe { nftw::original()?(path, Some(visit), descriptors, flags) })
    }

    fn nftw64(path: *const c_char, visitor: Option<Visitor>, descriptors: c_int, flags: c_int) -> c_int {
        // SAFETY: on a 64-bit system, the two functions are the same.
        Some(unsafe { nftw(path, visitor, descriptors, flags) })
    }

    fn statx(dir: c_int, path: *const c_char, flags: c_int, mask: c_uint, status: *mut libc::statx) -> c_int {
        // SAFETY: the program's arguments are valid for `statx`, and are passed on unchanged.
        Some(unsafe { after_statx(statx::original()?(dir, path, flags, mask, status), status) })
    }
}
