//! Interposes `truncate`, `ftruncate` and `fallocate`, and reports the changes that they make to
//! the simulator.

use libc::{c_char, c_int, off_t};
use quorate_preload_protocol::disks::{Change, FileUse};

use crate::files::disk::StoredFile;
use crate::files::syncs::is_synchronous;
use crate::files::times::{CONTENT, Place};
use crate::support::errno::{error_of, fail, result_of};
use crate::support::interpose::interpose;

/// Sets the length of a file by calling `original`, and reports the change. `fd` is negative if the
/// call has a path. Returns `None` if the length is negative or unchanged.
fn resize(
    file: StoredFile,
    fd: c_int,
    len: off_t,
    original: impl FnOnce() -> c_int,
) -> Option<c_int> {
    let from = file.len;
    let to = u64::try_from(len).ok().filter(|to| *to != from)?;
    file.before_change(to, u64::MAX);
    let result = original();
    if result == 0 {
        changed(file, fd, Change::Resized { from, to });
    }
    Some(result)
}

/// Reports how a call has changed a file. If `fd` has `O_SYNC`, also reports a sync, and sleeps for
/// the virtual time that it takes.
fn changed(file: StoredFile, fd: c_int, change: Change) {
    file.report(change);
    if file.disk.loses_writes() && is_synchronous(fd) {
        file.sync("a change with O_SYNC");
    }
}

/// Implements `fallocate` by calling `original`, unless the failing disk refuses that, and reports
/// the change. Both this function and `original` return 0 or an error number. Returns `None` if the
/// simulator does not track the file, or an argument is negative.
pub(crate) fn allocate(
    fd: c_int,
    mode: c_int,
    offset: off_t,
    size: off_t,
    original: impl FnOnce() -> c_int,
) -> Option<c_int> {
    let file = StoredFile::of(fd)?;
    let start = u64::try_from(offset).ok()?;
    let end = start + u64::try_from(size).ok()?;
    let from = file.len;
    file.before_change(from, end);
    let error = file
        .error_of(FileUse::WholeWrite { start, end })
        .unwrap_or_else(original);
    // Mode 0 may extend the file, `FALLOC_FL_KEEP_SIZE` only reserves space, and the other modes
    // may change the content.
    match mode {
        _ if error != 0 => {}
        0 if end > from => changed(file, fd, Change::Resized { from, to: end }),
        0 | libc::FALLOC_FL_KEEP_SIZE => {}
        _ => changed(file, fd, Change::Other),
    }
    Some(error)
}

/// Defines replacements for `truncate`, `ftruncate` and `fallocate`. The names are parameters
/// because each function has a second name for large files, which is the same function on 64-bit
/// CPUs.
macro_rules! interpose_lengths {
    ($($truncate:ident $ftruncate:ident $fallocate:ident;)*) => {$(
        interpose! {
            missing fail(libc::ENOSYS);

            fn $truncate(path: *const c_char, len: off_t) -> c_int {
                let original = $truncate::original()?;
                // SAFETY: the program's arguments are valid for `truncate`, and are passed on
                // unchanged.
                let plain = || Place(libc::AT_FDCWD, path, 0).after(unsafe { original(path, len) }, CONTENT);
                StoredFile::at(libc::AT_FDCWD, path).and_then(|file| resize(file, -1, len, plain)).or_else(|| Some(plain()))
            }

            fn $ftruncate(fd: c_int, len: off_t) -> c_int {
                let original = $ftruncate::original()?;
                // SAFETY: `ftruncate` takes no pointers.
                let plain = || Place::of(fd).after(unsafe { original(fd, len) }, CONTENT);
                StoredFile::of(fd).and_then(|file| resize(file, fd, len, plain)).or_else(|| Some(plain()))
            }

            fn $fallocate(fd: c_int, mode: c_int, offset: off_t, size: off_t) -> c_int {
                let original = $fallocate::original()?;
                // SAFETY: `fallocate` takes no pointers.
                let plain = || Place::of(fd).after(unsafe { original(fd, mode, offset, size) }, CONTENT);
                allocate(fd, mode, offset, size, || error_of(plain())).map(result_of).or_else(|| Some(plain()))
            }
        }
    )*};
}

interpose_lengths! {
    truncate ftruncate fallocate;
    truncate64 ftruncate64 fallocate64;
}
