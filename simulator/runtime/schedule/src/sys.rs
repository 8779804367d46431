//! Wraps the C library calls for which no safe Rust wrapper exists.
#![allow(unsafe_code)]

use std::os::fd::{AsRawFd as _, BorrowedFd};

use libc::{c_int, c_long};
use quorate_preload_protocol::ClockPage;
use quorate_preload_protocol::ledger::{Ledger, Overflow};
use rustix::mm::{MapFlags, ProtFlags, mmap, munmap};
use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};

/// A structure that consists of atomic integers, so that any bytes are valid for it.
pub(crate) trait Shared {}
impl Shared for ClockPage {}
impl Shared for Ledger {}
impl Shared for Overflow {}

/// A writable shared mapping of a file that holds a `T`.
#[derive(Debug)]
pub(crate) struct Mapped<T: Shared>(*mut T);

impl<T: Shared> Mapped<T> {
    pub(crate) fn new(file: &std::fs::File) -> std::io::Result<Self> {
        let (size, access) = (size_of::<T>(), ProtFlags::READ | ProtFlags::WRITE);
        // SAFETY: the kernel chooses the address, so the new mapping overlaps no existing memory.
        let page = unsafe {
            mmap(
                std::ptr::null_mut(),
                size,
                access,
                MapFlags::SHARED,
                file,
                0,
            )
        }?;
        Ok(Self(page.cast()))
    }
}

impl<T: Shared> std::ops::Deref for Mapped<T> {
    type Target = T;

    fn deref(&self) -> &T {
        // SAFETY: the mapping lives as long as `self`, and `Shared` admits any content.
        unsafe { &*self.0 }
    }
}

impl<T: Shared> Drop for Mapped<T> {
    fn drop(&mut self) {
        // SAFETY: `new` created this mapping, and no reference to the mapping is left.
        let _ = unsafe { munmap(self.0.cast(), size_of::<T>()) };
    }
}

/// The `siginfo_t` of a POSIX timer on 64-bit Linux.
#[repr(C)]
pub(crate) struct TimerInfo {
    signal: c_int,
    error: c_int,
    code: c_int,
    padding: c_int,
    timer: u32,
    overrun: c_int,
    value: u64,
    rest: [u64; 12],
}

const _: () = assert!(size_of::<TimerInfo>() == size_of::<libc::siginfo_t>());

impl TimerInfo {
    pub(crate) fn new(signal: u32, timer: u32, value: u64) -> Self {
        Self {
            signal: signal as c_int,
            error: 0,
            code: libc::SI_TIMER,
            padding: 0,
            timer,
            overrun: 0,
            value,
            rest: [0; 12],
        }
    }

    /// Sends the timer's signal to a process, unless the process has exited.
    pub(crate) fn send_to_process(&self, process: u32) {
        let (process, signal) = (c_long::from(process), c_long::from(self.signal));
        // SAFETY: the kernel only reads a `siginfo_t`, and `self` has that layout.
        unsafe { libc::syscall(libc::SYS_rt_sigqueueinfo, process, signal, &raw const *self) };
    }

    /// Sends the timer's signal to a thread, unless the thread has exited.
    pub(crate) fn send_to_thread(&self, process: u32, thread: u32) {
        let (process, thread) = (c_long::from(process), c_long::from(thread));
        let signal = c_long::from(self.signal);
        // SAFETY: the kernel only reads a `siginfo_t`, and `self` has that layout.
        unsafe {
            libc::syscall(
                libc::SYS_rt_tgsigqueueinfo,
                process,
                thread,
                signal,
                &raw const *self,
            )
        };
    }
}

/// Returns whether the peer of a Unix socket has messages left to read.
pub(crate) fn has_unread(socket: BorrowedFd<'_>) -> bool {
    let mut bytes: c_int = 0;
    // SAFETY: `SIOCOUTQ`, which has the same number as `TIOCOUTQ`, writes one int to `bytes`.
    unsafe { libc::ioctl(socket.as_raw_fd(), libc::TIOCOUTQ, &raw mut bytes) };
    // The count of unread bytes is 1 for a moment while the kernel frees the last message.
    bytes > 1
}

/// Returns how many packets with data a process's TCP socket has sent and received. Returns `None`
/// for another socket, and without the right to trace the process.
#[must_use]
pub fn tcp_packets(process: i32, fd: c_int) -> Option<(u32, u32)> {
    let process = pidfd_open(Pid::from_raw(process)?, PidfdFlags::empty()).ok()?;
    let socket = pidfd_getfd(process, fd, PidfdGetfdFlags::empty()).ok()?;
    let mut size = size_of::<libc::tcp_info>() as libc::socklen_t;
    // SAFETY: `tcp_info` consists of integers, and the kernel writes at most `size` bytes.
    unsafe {
        let mut info: libc::tcp_info = std::mem::zeroed();
        let (fd, value) = (socket.as_raw_fd(), (&raw mut info).cast());
        let result = libc::getsockopt(fd, libc::SOL_TCP, libc::TCP_INFO, value, &raw mut size);
        (result == 0).then_some((info.tcpi_data_segs_out, info.tcpi_data_segs_in))
    }
}
