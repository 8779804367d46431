//! Interposes `fsync` and the other functions that make writes survive a power cut.
//!
//! Each sync is reported to the simulator, takes virtual time, and may fail while the node's disk
//! is failing. If a sync happens in the background, the library cannot see when it ends, and
//! reports the file as having hidden syncs.

use libc::{FILE, aiocb, c_char, c_int, c_void, size_t};
use quorate_preload_protocol::disks::{DiskAction, FileUse, HiddenSyncs};

use crate::files::disk::{Disk, StoredFile};
use crate::files::open::after_opening;
use crate::support::errno::{fail, keeping_errno};
use crate::support::interpose::interpose;

/// Syncs a file by calling `original`, unless the failing disk refuses that, and reports the sync.
/// Returns `None` if the simulator does not track the file.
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

/// Reports that the file of `fd` will be synced in the background, so that a power cut spares the
/// file. Returns `None`, so that the original is called.
fn hide_syncs<R>(fd: c_int) -> Option<R> {
    StoredFile::of(fd)?.hide_syncs(HiddenSyncs::OfAll);
    None
}

/// The first fields of the kernel's `struct iocb`, which describes a request to `io_submit`.
#[repr(C)]
pub(crate) struct IoRequest {
    data: u64,
    /// The fields `aio_key` and `aio_rw_flags` as one word. The upper half contains the `RWF_*`
    /// flags, as for `pwritev2`.
    key_and_flags: u64,
    operation: u16,
    priority: i16,
    fd: c_int,
}

/// Reports the files that the first `count` requests of an `io_submit` will sync in the background.
///
/// # Safety
///
/// `requests` must contain `count` pointers to valid requests.
pub(crate) unsafe fn after_submitting(requests: *const *const IoRequest, count: usize) {
    /// The opcodes `IOCB_CMD_FSYNC` and `IOCB_CMD_FDSYNC`.
    const SYNCS: [u16; 2] = [2, 3];

    for at in 0..count {
        // SAFETY: `at` is less than `count`, and the kernel has just read that many requests.
        let request = unsafe { &**requests.add(at) };
        let flags = (request.key_and_flags >> 32) as c_int;
        if SYNCS.contains(&request.operation) || flags & (libc::RWF_SYNC | libc::RWF_DSYNC) != 0 {
            hide_syncs::<()>(request.fd);
        }
    }
}

/// Returns the status flags of a descriptor, or 0 if it is closed. Leaves `errno` unchanged.
pub(crate) fn flags_of(fd: c_int) -> c_int {
    // SAFETY: `F_GETFL` takes no pointers.
    keeping_errno(|| unsafe { libc::fcntl(fd, libc::F_GETFL) }).max(0)
}

/// Returns whether a descriptor has `O_SYNC` or `O_DSYNC`, so that each write syncs the file.
pub(crate) fn is_synchronous(fd: c_int) -> bool {
    // `O_SYNC` includes the bit of `O_DSYNC`.
    flags_of(fd) & libc::O_DSYNC != 0
}

/// A constructor that reports standard output and standard error if they have `O_SYNC`, so that a
/// power cut keeps what was written there. A shell without this library may have opened them,
/// unseen by the simulator.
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
        // SAFETY: `fsync` takes no pointers.
        sync_file("fsync", fd, || unsafe { original(fd) })
    }

    fn fdatasync(fd: c_int) -> c_int {
        let original = fdatasync::original()?;
        // SAFETY: `fdatasync` takes no pointers.
        sync_file("fdatasync", fd, || unsafe { original(fd) })
    }

    fn syncfs(fd: c_int) -> c_int {
        let original = syncfs::original()?;
        // SAFETY: `syncfs` takes no pointers.
        sync_file("syncfs", fd, || unsafe { original(fd) })
    }

    /// Reports a sync of all files, sleeps for the virtual time that it takes, and then leaves the
    /// call to the original. The original returns nothing, so callers ignore this result.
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
        // SAFETY: the program's arguments are valid for `msync`, and are passed on unchanged.
        let result = unsafe { original(address, size, flags) };
        if result == 0 {
            disk.sync("msync", |until| DiskAction::SyncsMapping { range, until });
        }
        Some(result)
    }

    fn aio_fsync(operation: c_int, request: *mut aiocb) -> c_int {
        // SAFETY: the program passes null or a valid `aiocb`.
        hide_syncs(unsafe { request.as_ref() }?.aio_fildes)
    }

    fn aio_fsync64(operation: c_int, request: *mut aiocb) -> c_int {
        // SAFETY: the program's arguments are valid for `aio_fsync64`, and are passed on unchanged.
        // On 64-bit CPUs that is the same function as `aio_fsync`.
        Some(unsafe { aio_fsync(operation, request) })
    }
}

interpose! {
    missing std::ptr::null_mut::<FILE>();

    // The library does not see most writes of a stream, so tell the simulator now if the file is
    // empty or syncs its own writes.
    fn fdopen(fd: c_int, mode: *const c_char) -> *mut FILE {
        Disk::current()?;
        after_opening(fd, libc::O_CREAT | flags_of(fd));
        None
    }
}
