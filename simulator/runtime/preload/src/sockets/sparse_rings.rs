//! Interposes `posix_fallocate` and `mlockall`, so that libqb's ring buffers stay sparse files.
//!
//! libqb allocates all pages of every ring buffer that it opens, 3 MiB for each connection.
//! Pacemaker on five nodes would then not fit into the 64 MB of a container's `/dev/shm`.

use libc::{c_int, off_t};

use crate::files::truncate::allocate;
use crate::processes::environment::run_dir;
use crate::support::errno::{fail, keeping_errno};
use crate::support::interpose::interpose;
use crate::support::text::Text;

interpose! {
    missing libc::ENOSYS;

    fn posix_fallocate(fd: c_int, offset: off_t, len: off_t) -> c_int {
        let original = posix_fallocate::original()?;
        // For a ring buffer, report success without allocating anything.
        if is_ring(fd) {
            return Some(0);
        }
        // `posix_fallocate` is `fallocate` with mode 0.
        // SAFETY: `posix_fallocate` takes no pointers.
        allocate(fd, 0, offset, len, || unsafe { original(fd, offset, len) })
    }

    fn posix_fallocate64(fd: c_int, offset: off_t, len: off_t) -> c_int {
        // SAFETY: `posix_fallocate` takes no pointers. On 64-bit CPUs both names are the same
        // function.
        Some(unsafe { posix_fallocate(fd, offset, len) })
    }
}

interpose! {
    missing fail(libc::ENOSYS);

    /// Calls the original with `MCL_ONFAULT` added, so that each page is locked only at its first
    /// use. The kernel would otherwise allocate all pages of every mapped ring buffer.
    ///
    /// Unlike the other functions, this one changes the call outside a cluster too.
    fn mlockall(flags: c_int) -> c_int {
        let original = mlockall::original()?;
        // SAFETY: `mlockall` takes no pointers.
        Some(unsafe { original(flags | libc::MCL_ONFAULT) })
    }
}

/// Returns whether `fd` is the file behind a libqb ring buffer that a client shares with a
/// simulated corosync, that is, `CLUSTER/CONNECTION/qb-*-data`. The node has already set such a
/// file's length.
fn is_ring(fd: c_int) -> bool {
    let Some(run_dir) = run_dir() else {
        return false;
    };
    let link = Text::new(format_args!("/proc/thread-self/fd/{}", fd.unsigned_abs()));
    let link = link.as_c_str().as_ptr();
    let mut path = [0_u8; 512];
    // SAFETY: `link` is a NUL-terminated string, and the call is limited to the length of `path`.
    let len =
        keeping_errno(|| unsafe { libc::readlink(link, path.as_mut_ptr().cast(), path.len()) });
    // After an error, `len` is -1, which is out of range and gives an empty path.
    let path = path.get(..len as usize).unwrap_or_default();
    // Compare only the name of the cluster's directory, because its path may contain symbolic
    // links.
    let cluster = run_dir.to_bytes().rsplit(|byte| *byte == b'/').nth(1);
    let mut parts = path.rsplit(|byte| *byte == b'/');
    let is_data = |name: &[u8]| name.starts_with(b"qb-") && name.ends_with(b"-data");
    parts.next().is_some_and(is_data) && parts.nth(1) == cluster
}
