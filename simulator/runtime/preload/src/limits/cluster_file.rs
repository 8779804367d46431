//! Reads and appends to the shared files in the cluster's directory. All functions leave `errno`
//! unchanged.
//!
//! A file is normally opened for each use. Before a process changes its user or its root directory,
//! or installs a seccomp filter, the library opens all files but `DEBTS` and keeps them open.

use std::fmt;

use libc::{c_int, c_ulong};
use quorate_preload_protocol::{programs, reports, tcp};

use crate::descriptors::private::PrivateFd;
use crate::processes::environment::{self, any_run_dir, run_dir};
use crate::sockets::node_socket::open_in_cluster;
use crate::support::errno::{errno, keeping_errno};
use crate::support::fd::{close, status};
use crate::support::kernel::direct;
use crate::support::text::Text;

/// The file to which programs append events that the daemons cannot see, such as crashes.
pub(crate) static REPORTS: ClusterFile = ClusterFile::new(reports::REPORTS, libc::O_APPEND);
/// The list of the hosts in corosync.conf, which programs must not reach.
pub(crate) static ADDRESSES: ClusterFile = ClusterFile::new(reports::ADDRESSES, libc::O_APPEND);
/// The list of the ports at which the cluster's own programs listen.
pub(crate) static PORTS: ClusterFile = ClusterFile::new(reports::PORTS, libc::O_APPEND);
/// The list of the sockets that have timed out on the nodes' own networks.
pub(crate) static TIMEOUTS: ClusterFile = ClusterFile::new(tcp::TIMEOUTS, 0);
/// The file through which the processes of a node share their debt: the virtual time that must pass
/// to make up for their attempts to connect to corosync. See `polling`.
pub(super) static DEBTS: ClusterFile = ClusterFile::new(programs::DEBTS, 0);

pub(crate) struct ClusterFile {
    name: &'static str,
    flags: c_int,
    pub(crate) kept: PrivateFd,
}

impl ClusterFile {
    const fn new(name: &'static str, flags: c_int) -> Self {
        Self {
            name,
            flags: flags | libc::O_RDWR,
            kept: PrivateFd::new(),
        }
    }

    /// Opens the file, and returns its descriptor or an error number.
    fn open(&self) -> Result<c_int, c_int> {
        let dir = any_run_dir().ok_or(libc::ENOENT)?;
        // A sandbox may permit only reading, which is enough to keep a program away from live
        // nodes.
        let mut attempts = [self.flags, libc::O_RDONLY]
            .into_iter()
            .map(|flags| open_in_cluster(dir, self.name, flags));
        attempts.find(|file| *file >= 0).ok_or_else(errno)
    }

    /// Opens the file as a private descriptor, so that it stays usable after a call such as
    /// `chroot`.
    fn keep(&self) {
        if self.kept.get().is_none()
            && let Ok(file) = self.open()
        {
            self.kept.set(file);
        }
    }

    /// Calls `act` with a descriptor of the file. Returns an error number if the file cannot be
    /// opened.
    fn with<R>(&self, act: impl FnOnce(c_int) -> R) -> Result<R, c_int> {
        keeping_errno(|| {
            if let Some(file) = self.kept.get() {
                return Ok(act(file));
            }
            let file = self.open()?;
            let result = act(file);
            close(file);
            Ok(result)
        })
    }

    /// Calls `act` with a descriptor of the file. Returns `None` if the file cannot be opened, or
    /// if a write could exceed the program's limit of file sizes.
    pub(super) fn with_writable<R>(&self, act: impl FnOnce(c_int) -> R) -> Option<R> {
        self.with(|file| may_grow(file).then(|| act(file))).ok()?
    }

    /// Appends a line, and returns whether that was possible.
    pub(super) fn append(&self, line: fmt::Arguments<'_>) -> bool {
        self.with_writable(|file| write_line(file, line)) == Some(true)
    }

    /// Returns the first `N` bytes of the file, with zeros after its end. Returns `None` if the file
    /// cannot be read. An inherited seccomp filter may kill a process that opens a file to write.
    pub(crate) fn head<const N: usize>(&self) -> Option<[u8; N]> {
        let reader = Self {
            flags: libc::O_RDONLY,
            ..Self::new(self.name, 0)
        };
        let mut bytes = [0; N];
        // SAFETY: the read is limited to the length of the local array.
        let read = |file| unsafe { direct!(SYS_pread64(file, bytes.as_mut_ptr(), N, 0)) };
        (reader.with(read).ok()? >= 0).then_some(bytes)
    }

    /// Returns whether the file contains one of the `wanted` lines, ignoring case, or an error
    /// number.
    pub(crate) fn has_any(&self, wanted: &[Text]) -> Result<bool, c_int> {
        let is_wanted = |line: &[u8]| {
            wanted
                .iter()
                .any(|it| line.eq_ignore_ascii_case(it.as_str().as_bytes()))
        };
        Ok(self.find(|line| is_wanted(line).then_some(()))?.is_some())
    }

    /// Returns the first result of `parse` for a line of the file, or an error number.
    pub(crate) fn find<R>(&self, parse: impl Fn(&[u8]) -> Option<R>) -> Result<Option<R>, c_int> {
        self.with(|file| {
            let mut buffer = [0_u8; 1024];
            let mut offset = 0_usize;
            loop {
                // SAFETY: the read is limited to the length of the local `buffer`.
                let count = unsafe {
                    direct!(SYS_pread64(file, buffer.as_mut_ptr(), buffer.len(), offset))
                };
                let part = &buffer[..usize::try_from(count).map_err(|_| libc::EIO)?];
                if part.is_empty() {
                    return Ok(None);
                }
                // Compare only whole lines. The next read begins with the incomplete last line.
                let end = part
                    .iter()
                    .rposition(|byte| *byte == b'\n')
                    .unwrap_or(part.len());
                if let Some(found) = part[..end].split(|byte| *byte == b'\n').find_map(&parse) {
                    return Ok(Some(found));
                }
                offset += end + 1;
            }
        })?
    }
}

/// Opens all files but `DEBTS`, and keeps them open. Call this before the process may lose access
/// to the cluster's directory. Returns `None`, so that the original is called.
pub(crate) fn keep_all() -> Option<c_int> {
    run_dir()?;
    for file in [&REPORTS, &ADDRESSES, &PORTS] {
        keeping_errno(|| file.keep());
    }
    if super::addresses::has_own_network() {
        keeping_errno(|| TIMEOUTS.keep());
    }
    None
}

/// Keeps the files open, and turns off the report of this process's exit status. Call this before
/// the program installs a seccomp filter, which may forbid the calls that open the files or report
/// the status. Returns `None`, so that the original is called.
pub(crate) fn before_filter() -> Option<c_int> {
    super::exits::omit_exit();
    environment::note_filter();
    keep_all()
}

/// Replaces `prctl`, to notice the installation of a seccomp filter. Like the original, it
/// otherwise only makes the system call.
///
/// # Safety
///
/// The arguments must be valid for `prctl`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn prctl(
    option: c_int,
    a: c_ulong,
    b: c_ulong,
    c: c_ulong,
    d: c_ulong,
) -> c_int {
    if option == libc::PR_SET_SECCOMP {
        before_filter();
    }
    // SAFETY: the program's arguments are valid for `prctl`, and are passed on unchanged.
    unsafe { direct!(SYS_prctl(option, a, b, c, d)) }
}

/// Returns whether a write to `file` stays below the program's `RLIMIT_FSIZE`. Otherwise the kernel
/// would send the program SIGXFSZ.
fn may_grow(file: c_int) -> bool {
    const MARGIN: u64 = 1 << 16;
    let mut limit = libc::rlimit {
        rlim_cur: 0,
        rlim_max: 0,
    };
    // SAFETY: the only pointer is to the local variable `limit`.
    unsafe { libc::getrlimit(libc::RLIMIT_FSIZE, &mut limit) };
    limit.rlim_cur == libc::RLIM_INFINITY || status(file).st_size as u64 + MARGIN < limit.rlim_cur
}

/// Writes a line and its newline in one system call, and returns whether anything was written.
pub(super) fn write_line(file: c_int, line: fmt::Arguments<'_>) -> bool {
    let line = Text::new(format_args!("{line}\n"));
    let line = line.as_str();
    // SAFETY: the pointer and the length describe the string `line`.
    unsafe { direct!(SYS_write(file, line.as_ptr(), line.len())) > 0 }
}
