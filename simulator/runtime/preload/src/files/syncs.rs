//! `fsync` and the other functions that make writes last through a power cut.

use libc::{FILE, aiocb, c_char, c_int, c_void, size_t};
use quorate_clock::disks::Action;

use crate::files::disk::Disk;
use crate::support::errno::fail;
use crate::support::original::interpose;

fn sync_file(call: &'static str, fd: c_int, original: impl FnOnce() -> c_int) -> Option<c_int> {
    let (disk, file) = Disk::with_file(fd)?;
    let result = disk.error_of(file).map_or_else(original, fail);
    if result == 0 && call == "syncfs" {
        disk.sync(call, Action::SyncsAll);
    } else if result == 0 {
        disk.sync(call, |end| Action::Syncs(file, end));
    }
    Some(result)
}

/// Spares a file that the C library is going to sync by itself. Returns `None`, so that the original is called.
fn spare<R>(fd: c_int) -> Option<R> {
    let (disk, file) = Disk::with_file(fd)?;
    disk.tell(Action::SyncsUnseen(file));
    None
}

/// Whether each write to a descriptor syncs.
pub(crate) fn is_synchronous(fd: c_int) -> bool {
    // SAFETY: no pointers.
    let flags = unsafe { libc::fcntl(fd, libc::F_GETFL) };
    flags >= 0 && flags & libc::O_DSYNC != 0
}

/// A shell may have made such a descriptor the stream of a program.
#[used]
#[unsafe(link_section = ".init_array")]
static SPARE_STREAMS: extern "C" fn() = spare_streams;

extern "C" fn spare_streams() {
    for fd in [libc::STDOUT_FILENO, libc::STDERR_FILENO] {
        if Disk::current().is_some() && is_synchronous(fd) {
            spare::<()>(fd);
        }
    }
}

interpose! {
    missing fail(libc::ENOSYS);

    fn fsync(fd: c_int) -> c_int {
        let original = fsync::original()?;
        // SAFETY: no pointers.
        sync_file("fsync", fd, || unsafe { original(fd) })
    }

    fn fdatasync(fd: c_int) -> c_int {
        let original = fdatasync::original()?;
        // SAFETY: no pointers.
        sync_file("fdatasync", fd, || unsafe { original(fd) })
    }

    fn syncfs(fd: c_int) -> c_int {
        let original = syncfs::original()?;
        // SAFETY: no pointers.
        sync_file("syncfs", fd, || unsafe { original(fd) })
    }

    /// The original returns nothing, and its callers ignore this result.
    ///
    fn sync() -> c_int {
        Disk::current()?.sync("sync", Action::SyncsAll);
        None
    }

    fn msync(address: *mut c_void, size: size_t, flags: c_int) -> c_int {
        let (disk, original) = ((flags & libc::MS_SYNC != 0).then(Disk::current)??, msync::original()?);
        let range = (address.addr() as u64, address.addr().saturating_add(size) as u64);
        if let Some(refusal) = disk.refusal(Action::AsksMapping(range)) {
            return Some(fail(refusal.error));
        }
        // SAFETY: the caller's own arguments.
        let result = unsafe { original(address, size, flags) };
        if result == 0 {
            disk.sync("msync", |end| Action::SyncsMapping(range, end));
        }
        Some(result)
    }

    fn aio_fsync(operation: c_int, request: *mut aiocb) -> c_int {
        // SAFETY: the caller's own argument.
        spare(unsafe { request.as_ref() }?.aio_fildes)
    }

    fn aio_fsync64(operation: c_int, request: *mut aiocb) -> c_int {
        // SAFETY: the caller's own arguments; the functions are equal on 64-bit CPUs.
        Some(unsafe { aio_fsync(operation, request) })
    }
}

interpose! {
    missing std::ptr::null_mut::<FILE>();

    fn fdopen(fd: c_int, mode: *const c_char) -> *mut FILE {
        Disk::current()?;
        is_synchronous(fd).then(|| spare(fd))?
    }
}
