//! `fsync` and the other functions that make writes last through a power cut.

use libc::{FILE, aiocb, c_char, c_int, c_void, size_t};
use quorate_preload_protocol::disks::{DiskAction, HiddenSyncs, FileUse};

use crate::files::disk::{Disk, StoredFile};
use crate::files::open::after_opening;
use crate::support::errno::{fail, keeping_errno};
use crate::support::interpose::interpose;

fn sync_file(call: &'static str, fd: c_int, original: impl FnOnce() -> c_int) -> Option<c_int> {
    let file = StoredFile::of(fd)?;
    let result = file.error_of(FileUse::Sync).map_or_else(original, fail);
    if result == 0 && call == "syncfs" {
        file.disk.sync(call, |until| DiskAction::SyncsAll { until });
    } else if result == 0 {
        file.sync(call);
    }
    Some(result)
}

/// Spares a file that is going to be synced in the background. Returns `None`, so that the original is called.
fn hide_syncs<R>(fd: c_int) -> Option<R> {
    StoredFile::of(fd)?.hide_syncs(HiddenSyncs::OfAll);
    None
}

/// The beginning of the kernel's `struct iocb`.
#[repr(C)]
pub(crate) struct IoRequest {
    data: u64,
    /// The flags of `pwritev2` are in the upper half.
    key_and_flags: u64,
    operation: u16,
    priority: i16,
    fd: c_int,
}

/// Follows an `io_submit` that has taken this many requests.
///
/// # Safety
///
/// As for the system call.
pub(crate) unsafe fn after_submitting(requests: *const *const IoRequest, count: usize) {
    /// `IOCB_CMD_FSYNC` and `IOCB_CMD_FDSYNC`.
    const SYNCS: [u16; 2] = [2, 3];

    for at in 0..count {
        // SAFETY: the kernel has just read it.
        let request = unsafe { &**requests.add(at) };
        let flags = (request.key_and_flags >> 32) as c_int;
        if SYNCS.contains(&request.operation) || flags & (libc::RWF_SYNC | libc::RWF_DSYNC) != 0 {
            hide_syncs::<()>(request.fd);
        }
    }
}

/// The flags with which a descriptor was opened; 0 if it is closed.
pub(crate) fn flags_of(fd: c_int) -> c_int {
    // SAFETY: no pointers.
    keeping_errno(|| unsafe { libc::fcntl(fd, libc::F_GETFL) }).max(0)
}

/// Whether each write to a descriptor syncs.
pub(crate) fn is_synchronous(fd: c_int) -> bool {
    flags_of(fd) & libc::O_DSYNC != 0
}

/// A shell without this library may have opened the streams of a program with `O_SYNC`.
#[used]
#[unsafe(link_section = ".init_array")]
static REPORT_STREAMS: extern "C" fn() = report_streams;

extern "C" fn report_streams() {
    for fd in [libc::STDOUT_FILENO, libc::STDERR_FILENO] {
        if Disk::current().is_some() && is_synchronous(fd) {
            after_opening(fd, libc::O_DSYNC);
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
        Disk::current()?.sync("sync", |until| DiskAction::SyncsAll { until });
        None
    }

    fn msync(address: *mut c_void, size: size_t, flags: c_int) -> c_int {
        let disk = (flags & libc::MS_SYNC != 0).then(Disk::current)??;
        let original = msync::original()?;
        let range = (address.addr() as u64, address.addr().saturating_add(size) as u64);
        if let Some(refusal) = disk.refusal(DiskAction::WillSyncMapping(range)) {
            return Some(fail(refusal.error));
        }
        // SAFETY: the caller's own arguments.
        let result = unsafe { original(address, size, flags) };
        if result == 0 {
            disk.sync("msync", |until| DiskAction::SyncsMapping { range, until });
        }
        Some(result)
    }

    fn aio_fsync(operation: c_int, request: *mut aiocb) -> c_int {
        // SAFETY: the caller's own argument.
        hide_syncs(unsafe { request.as_ref() }?.aio_fildes)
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
        after_opening(fd, libc::O_CREAT | flags_of(fd));
        None
    }
}
