//! Safe wrappers of system calls and shared memory: the only unsafe code of this crate outside
//! `server::sys`.
//!
//! This file wraps single calls for sockets, files and futexes. A program's seccomp filter may
//! allow only the calls that corosync's own libraries make, so several wrappers avoid the usual
//! call. The submodules solve larger problems:
//!
//! * `mapping`, `copy` and `shared_futex` access memory that the peer can change at any time.
//! * `lock` shares state with forked children, and `close_on_fork` keeps sockets from them.
//! * `pause` and `notifier` are waits that a thread can leave by cancellation or `longjmp`.
//! * `recv_buf` receives messages without clearing the buffer first.
//! * `credentials` finds out who has sent a message, and `thread` starts and identifies threads.
//! * `unseen` runs a command without the program's notice.

pub(crate) mod close_on_fork;
pub(crate) mod copy;
mod credentials;
pub(crate) mod lock;
mod mapping;
mod notifier;
pub(crate) mod pause;
mod recv_buf;
mod shared_futex;
pub(crate) mod thread;
pub(crate) mod unseen;

pub use credentials::Credentials;
pub(crate) use credentials::recv_with_credentials;
pub(crate) use mapping::{FixedMapping, Mapping};
pub use notifier::Notifier;
pub(crate) use pause::{END, READ, Ready, Until, WRITE};
pub use pause::{EventWait, Pause, PollResult};
pub use recv_buf::{RecvArray, RecvBuf};
pub(crate) use shared_futex::SharedFutex;

use crate::atomic::AtomicU32;
use crate::error::Error;
use std::ffi::CStr;
use std::fs::File;
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::{AsRawFd, BorrowedFd, FromRawFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::time::Duration;

/// Waits until a descriptor is ready or the timeout expires. A signal ends the wait early with
/// nothing ready.
pub(crate) fn wait_ready<const N: usize>(
    fds: [(BorrowedFd<'_>, i16); N],
    limit: Option<Duration>,
) -> Result<[Ready; N], Error> {
    pause::wait_descriptors(fds.map(|(fd, events)| (fd.as_raw_fd(), events)), limit)
        .map_err(|errno| Error::system("poll", io::Error::from_raw_os_error(errno)))
}

/// Returns whether a send would neither block nor come close to blocking: three quarters of a Unix
/// socket's buffer are free, or the peer has closed the socket.
pub(crate) fn is_writable(fd: BorrowedFd<'_>) -> Result<bool, Error> {
    let [socket] = wait_ready([(fd, WRITE)], Some(Duration::ZERO))?;
    Ok(socket.writable || socket.hung_up)
}

/// Creates a non-blocking close-on-exec Unix socket of a type such as `SOCK_STREAM`.
pub(crate) fn unix_socket(kind: libc::c_int) -> Result<OwnedFd, Error> {
    close_on_fork::socket(|| new_socket(kind))
}

fn new_socket(kind: libc::c_int) -> Result<OwnedFd, Error> {
    // SAFETY: socket takes no pointers.
    let fd = unsafe {
        libc::socket(
            libc::AF_UNIX,
            kind | libc::SOCK_CLOEXEC | libc::SOCK_NONBLOCK,
            0,
        )
    };
    if fd < 0 {
        return Err(Error::last_os("socket"));
    }
    // SAFETY: the descriptor is open, and has no other owner.
    Ok(unsafe { OwnedFd::from_raw_fd(fd) })
}

pub(crate) struct Address {
    raw: libc::sockaddr_un,
    len: libc::socklen_t,
}

impl Address {
    fn empty() -> Self {
        // SAFETY: sockaddr_un is plain data; all zeros is a valid value.
        let mut raw: libc::sockaddr_un = unsafe { std::mem::zeroed() };
        raw.sun_family = libc::AF_UNIX as libc::sa_family_t;
        Self {
            raw,
            len: size_of::<libc::sockaddr_un>() as libc::socklen_t,
        }
    }

    /// Creates an address in the abstract namespace. The name is padded with NULs to the end of the
    /// structure, because libqb binds all 107 bytes and the kernel compares all of them.
    pub(crate) fn abstract_name(name: &[u8]) -> Result<Self, Error> {
        let mut address = Self::empty();
        // The first byte stays NUL, which marks the address as abstract.
        let buf = &mut address.raw.sun_path[1..];
        if name.len() >= buf.len() || name.contains(&0) {
            return Err(Error::Untrusted(
                "the socket's name does not fit an address",
            ));
        }
        for (slot, byte) in buf.iter_mut().zip(name) {
            *slot = *byte as libc::c_char;
        }
        Ok(address)
    }

    /// Creates the address of a socket in the file system. Fails if the path is too long or
    /// contains a NUL.
    pub(crate) fn path(path: &[u8]) -> Result<Self, Error> {
        let mut address = Self::empty();
        if path.len() >= address.raw.sun_path.len() || path.contains(&0) {
            return Err(Error::Untrusted(
                "the socket's path does not fit an address",
            ));
        }
        for (slot, byte) in address.raw.sun_path.iter_mut().zip(path) {
            *slot = *byte as libc::c_char;
        }
        // The length includes the path's terminating NUL.
        let used = std::mem::offset_of!(libc::sockaddr_un, sun_path) + path.len() + 1;
        address.len = used as libc::socklen_t;
        Ok(address)
    }

    fn as_ptr(&self) -> *const libc::sockaddr {
        std::ptr::from_ref(&self.raw).cast()
    }
}

pub(crate) fn connect(fd: BorrowedFd<'_>, address: &Address) -> Result<(), Error> {
    // SAFETY: the address is initialized and at least `len` bytes long.
    check(crate::error::CONNECT, || unsafe {
        libc::connect(fd.as_raw_fd(), address.as_ptr(), address.len)
    })
}

pub(crate) fn bind(fd: BorrowedFd<'_>, address: &Address) -> Result<(), Error> {
    // SAFETY: the address is initialized and at least `len` bytes long.
    check("bind", || unsafe {
        libc::bind(fd.as_raw_fd(), address.as_ptr(), address.len)
    })
}

/// Makes a system call that returns 0 for success, and repeats the call after `EINTR`. `what` names
/// the call in the error.
fn check(what: &'static str, mut call: impl FnMut() -> libc::c_int) -> Result<(), Error> {
    loop {
        if call() == 0 {
            return Ok(());
        }
        let error = io::Error::last_os_error();
        if error.kind() != io::ErrorKind::Interrupted {
            return Err(Error::system(what, error));
        }
    }
}

/// Sets an integer option at the socket level.
pub(crate) fn set_option(fd: BorrowedFd<'_>, option: libc::c_int, value: i32) -> Result<(), Error> {
    // SAFETY: the value is an i32 and the length is that of an i32.
    check("setsockopt", || unsafe {
        libc::setsockopt(
            fd.as_raw_fd(),
            libc::SOL_SOCKET,
            option,
            std::ptr::from_ref(&value).cast(),
            size_of::<i32>() as libc::socklen_t,
        )
    })
}

/// Returns the process id and the effective user and group ids that a socket's peer had when it
/// connected or started to listen. The process id is 0 if the peer is not in the caller's pid
/// namespace or below it.
pub fn peer(fd: BorrowedFd<'_>) -> Result<libc::ucred, Error> {
    let mut creds = libc::ucred {
        pid: 0,
        uid: 0,
        gid: 0,
    };
    let mut len = size_of::<libc::ucred>() as libc::socklen_t;
    // SAFETY: `creds` is writable and `len` says how large it is.
    check("getsockopt", || unsafe {
        libc::getsockopt(
            fd.as_raw_fd(),
            libc::SOL_SOCKET,
            libc::SO_PEERCRED,
            std::ptr::from_mut(&mut creds).cast(),
            &mut len,
        )
    })?;
    Ok(creds)
}

/// The result of a non-blocking send or receive.
pub(crate) enum Transfer {
    /// This many bytes were sent or received.
    Done(usize),
    /// Nothing was transferred, because the socket is full or empty, or the kernel has no buffer.
    WouldBlock,
}

/// Makes a system call that sends or receives, and repeats the call after `EINTR`. Reports every
/// errno that means a closed connection as [`Error::Disconnected`].
fn transfer(what: &'static str, mut call: impl FnMut() -> isize) -> Result<Transfer, Error> {
    loop {
        // The conversion fails for -1, by which the call reports an error.
        if let Ok(n) = usize::try_from(call()) {
            return Ok(Transfer::Done(n));
        }
        let error = io::Error::last_os_error();
        match error.raw_os_error() {
            Some(libc::EINTR) => {}
            Some(libc::EAGAIN | libc::ENOBUFS) => return Ok(Transfer::WouldBlock),
            Some(libc::EPIPE | libc::ECONNRESET | libc::ENOTCONN | libc::ECONNREFUSED) => {
                return Err(Error::Disconnected);
            }
            _ => return Err(Error::system(what, error)),
        }
    }
}

/// Sends without blocking and without SIGPIPE.
pub(crate) fn send(fd: BorrowedFd<'_>, bytes: &[u8]) -> Result<Transfer, Error> {
    let flags = libc::MSG_NOSIGNAL | libc::MSG_DONTWAIT;
    // SAFETY: pointer and length describe `bytes`.
    transfer("send", || unsafe {
        libc::send(fd.as_raw_fd(), bytes.as_ptr().cast(), bytes.len(), flags)
    })
}

/// The maximum number of slices from which a message can be sent. There is a limit because the list
/// of slices is on the stack.
pub const MAX_PARTS: usize = 16;

/// Sends at most [`MAX_PARTS`] parts as one datagram without blocking.
pub(crate) fn send_datagram(fd: BorrowedFd<'_>, parts: &[&[u8]]) -> Result<Transfer, Error> {
    let mut vectors = [io::IoSlice::new(&[]); MAX_PARTS];
    for (vector, part) in vectors[..parts.len()].iter_mut().zip(parts) {
        *vector = io::IoSlice::new(part);
    }
    // SAFETY: msghdr is plain data; all zeros is a valid value.
    let mut message: libc::msghdr = unsafe { std::mem::zeroed() };
    // An `IoSlice` has the layout of an `iovec`.
    message.msg_iov = vectors.as_mut_ptr().cast();
    message.msg_iovlen = parts.len() as _;
    let flags = libc::MSG_NOSIGNAL | libc::MSG_DONTWAIT;
    // SAFETY: the message consists of the parts, which are only read.
    transfer("sendmsg", || unsafe {
        libc::sendmsg(fd.as_raw_fd(), &message, flags)
    })
}

/// Receives from a stream without blocking.
pub(crate) fn recv(fd: BorrowedFd<'_>, buffer: &mut [u8]) -> Result<Transfer, Error> {
    receive(fd, buffer, libc::MSG_DONTWAIT)
}

/// Receives like [`recv`], but leaves the bytes in the socket.
pub(crate) fn peek(fd: BorrowedFd<'_>, buffer: &mut [u8]) -> Result<Transfer, Error> {
    receive(fd, buffer, libc::MSG_DONTWAIT | libc::MSG_PEEK)
}

/// Receives a datagram without blocking. Returns the datagram's full length, even if the buffer was
/// too small.
pub(crate) fn recv_datagram(fd: BorrowedFd<'_>, buffer: &mut [u8]) -> Result<Transfer, Error> {
    receive(fd, buffer, libc::MSG_DONTWAIT | libc::MSG_TRUNC)
}

/// Receives like [`recv_datagram`], but leaves the datagram in the socket.
pub(crate) fn peek_datagram(fd: BorrowedFd<'_>, buffer: &mut [u8]) -> Result<Transfer, Error> {
    let flags = libc::MSG_DONTWAIT | libc::MSG_TRUNC | libc::MSG_PEEK;
    receive(fd, buffer, flags)
}

fn receive(fd: BorrowedFd<'_>, buffer: &mut [u8], flags: libc::c_int) -> Result<Transfer, Error> {
    // SAFETY: pointer and length describe `buffer`, which is writable.
    transfer("recv", || unsafe {
        libc::recv(
            fd.as_raw_fd(),
            buffer.as_mut_ptr().cast(),
            buffer.len(),
            flags,
        )
    })
}

/// Shuts down both directions of a socket, which ends a `poll` on either side.
pub(crate) fn shutdown(fd: BorrowedFd<'_>) {
    // SAFETY: shutdown takes no pointers. The call fails if the peer has disconnected first, which
    // does no harm.
    unsafe { libc::shutdown(fd.as_raw_fd(), libc::SHUT_RDWR) };
}

/// Wakes up to `count` threads, of any process, that wait for the word.
pub(crate) fn futex_wake(word: &AtomicU32, count: i32) {
    // SAFETY: the word is valid for the call.
    unsafe {
        libc::syscall(
            libc::SYS_futex,
            std::ptr::from_ref(word),
            libc::FUTEX_WAKE,
            count,
        )
    };
}

/// Returns whether no thread with this kernel id runs. A zombie counts as ended.
///
/// The function tries to take a priority-inheritance futex that names the thread as its owner,
/// which fails with `ESRCH` if there is no such thread. A seccomp filter must allow `futex`, but
/// may kill the process at `pidfd_open` or `kill`.
pub(crate) fn has_thread_ended(thread: u32) -> bool {
    let mut lock = thread;
    let try_lock = libc::FUTEX_TRYLOCK_PI | libc::FUTEX_PRIVATE_FLAG;
    // SAFETY: the word is writable, and no other thread knows its address.
    let result = unsafe { libc::syscall(libc::SYS_futex, &raw mut lock, try_lock, 0, 0) };
    result < 0 && io::Error::last_os_error().raw_os_error() == Some(libc::ESRCH)
}

/// Registers functions that run before a fork and in the child. Returns false if memory is out.
pub(crate) fn at_fork(
    prepare: Option<unsafe extern "C" fn()>,
    child: Option<unsafe extern "C" fn()>,
) -> bool {
    // SAFETY: the functions are part of this library, and glibc forgets them when it is unloaded.
    unsafe { libc::pthread_atfork(prepare, None, child) == 0 }
}

/// Returns the 16 random bytes that the kernel passes to each program (`AT_RANDOM`).
pub(crate) fn random_seed() -> [u8; 16] {
    // SAFETY: getauxval takes no pointers, and returns the address of 16 bytes that stay valid.
    unsafe {
        let seed = libc::getauxval(libc::AT_RANDOM) as *const [u8; 16];
        seed.as_ref().copied().unwrap_or_default()
    }
}

/// Returns the effective user id, for comparison with a peer's credentials. Makes the raw system
/// call, because fakeroot replaces the C library's `geteuid`.
pub(crate) fn effective_uid() -> u32 {
    // SAFETY: the system call takes nothing and cannot fail.
    let uid = unsafe { libc::syscall(libc::SYS_geteuid) };
    uid as u32
}

/// Returns the process's file size limit in bytes. A write beyond the limit raises SIGXFSZ.
pub(crate) fn file_size_limit() -> u64 {
    let mut limit = libc::rlimit {
        rlim_cur: 0,
        rlim_max: 0,
    };
    // SAFETY: `limit` is writable. Cannot fail for a valid resource.
    unsafe { libc::getrlimit(libc::RLIMIT_FSIZE, &mut limit) };
    limit.rlim_cur
}

pub(crate) fn page_size() -> usize {
    // SAFETY: sysconf takes no pointers. Linux always knows this value.
    unsafe { libc::sysconf(libc::_SC_PAGESIZE) as usize }
}

/// Returns whether the program is set-user-ID or set-group-ID, or has file capabilities.
pub(crate) fn is_privileged() -> bool {
    // SAFETY: getauxval takes no pointers.
    unsafe { libc::getauxval(libc::AT_SECURE) != 0 }
}

pub(crate) fn fstat(file: &File) -> Result<libc::stat, Error> {
    let mut status = MaybeUninit::uninit();
    // SAFETY: `status` is writable, and initialized if the call succeeds.
    if unsafe { libc::fstat(file.as_raw_fd(), status.as_mut_ptr()) } != 0 {
        return Err(Error::last_os("fstat"));
    }
    // SAFETY: fstat has succeeded, and so has initialized `status`.
    Ok(unsafe { status.assume_init() })
}

/// Passes the path of a connection's file to `call` as a C string; `None` if the path is too long.
fn with_c_path<T>(path: &Path, call: impl FnOnce(&CStr) -> T) -> Option<T> {
    // The buffer is on the stack, because an allocation could fail.
    let mut name = [0; libc::PATH_MAX as usize];
    let path = path.as_os_str().as_bytes();
    name.get_mut(..path.len())?.copy_from_slice(path);
    CStr::from_bytes_until_nul(&name).ok().map(call)
}

/// Returns whether the path refers to this open file, and is not a symbolic link.
pub(crate) fn is_at(file: &File, path: &Path) -> bool {
    lstat(path).is_some_and(|found| {
        fstat(file).is_ok_and(|file| (file.st_dev, file.st_ino) == (found.st_dev, found.st_ino))
    })
}

/// Like [`stat`], but does not follow a symbolic link at the end of the path.
#[inline(never)]
pub(crate) fn lstat(path: &Path) -> Option<libc::stat> {
    let mut found = MaybeUninit::<libc::stat>::uninit();
    // SAFETY: the name is terminated; `found` is writable, and initialized if the call succeeds.
    with_c_path(path, |name| unsafe {
        (libc::lstat(name.as_ptr(), found.as_mut_ptr()) == 0).then(|| found.assume_init())
    })?
}

/// Returns whether a file exists. [`Path::exists`] would call `statx`, which corosync's libraries
/// do not call and a seccomp filter may therefore forbid.
#[inline(never)]
pub(crate) fn exists(path: &Path) -> bool {
    with_c_path(path, stat).flatten().is_some()
}

/// Removes a file, or with `AT_REMOVEDIR` a directory, by the system call `unlinkat`. Ignores a
/// failure.
#[inline(never)]
pub(crate) fn unlink_at(path: &Path, flags: libc::c_int) {
    // SAFETY: the name is terminated.
    with_c_path(path, |name| unsafe {
        libc::unlinkat(libc::AT_FDCWD, name.as_ptr(), flags)
    });
}

/// Returns the metadata of the file at `path`, or `None` if `stat` fails.
pub(crate) fn stat(path: &CStr) -> Option<libc::stat> {
    let mut status = MaybeUninit::<libc::stat>::uninit();
    // SAFETY: the path is a string; `status` is writable, and initialized if the call succeeds.
    unsafe { (libc::stat(path.as_ptr(), status.as_mut_ptr()) == 0).then(|| status.assume_init()) }
}

/// Allocates the first `len` bytes of a file, because access to a mapped page without memory raises
/// SIGBUS. Fails only if memory is out, not if a sandbox refuses the call.
pub(crate) fn preallocate(file: &File, len: usize) -> Result<(), Error> {
    // SAFETY: fallocate takes no pointers.
    if unsafe { libc::fallocate(file.as_raw_fd(), 0, 0, len as i64) } != 0 {
        let error = io::Error::last_os_error();
        if error.raw_os_error() == Some(libc::ENOSPC) {
            return Err(Error::system("fallocate", error));
        }
    }
    Ok(())
}

#[cfg(test)]
pub(crate) mod tests {
    /// Runs `code` in a forked child and returns its exit status.
    pub(crate) fn in_child(code: impl FnOnce() -> i32) -> i32 {
        // SAFETY: the child runs `code`, which the tests keep free of locks, and
        // leaves without running destructors or exit handlers.
        unsafe {
            let pid = libc::fork();
            assert!(pid >= 0);
            if pid == 0 {
                libc::_exit(code());
            }
            let mut status = 0;
            assert_eq!(libc::waitpid(pid, &mut status, 0), pid);
            assert!(libc::WIFEXITED(status));
            libc::WEXITSTATUS(status)
        }
    }
}
