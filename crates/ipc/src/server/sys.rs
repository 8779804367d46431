//! The system calls that only the server needs: epoll, and a query of a socket's send queue.

use crate::error::Error;
use rustix::event::Timespec;
use rustix::event::epoll::{self, CreateFlags, Event, EventData, EventFlags};
use rustix::io::Errno;
use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::ptr;
use std::time::Duration;

/// An epoll instance, by which the server waits for all its sockets at once.
#[derive(Debug)]
pub(super) struct Poller(OwnedFd);

/// The state of a descriptor, as epoll has reported it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Readiness {
    /// The number with which the descriptor was passed to [`Poller::add`].
    pub(super) token: u64,
    pub(super) readable: bool,
    pub(super) writable: bool,
    pub(super) hung_up: bool,
}

impl Poller {
    pub(super) fn new() -> Result<Self, Error> {
        let epoll = epoll::create(CreateFlags::CLOEXEC);
        epoll.map(Self).map_err(failed("epoll_create1"))
    }

    /// Starts to poll a descriptor for readability, which [`Self::wait`] reports with `token`.
    /// Closing the descriptor ends the polling.
    pub(super) fn add(&self, fd: BorrowedFd<'_>, token: u64) -> Result<(), Error> {
        let data = EventData::new_u64(token);
        epoll::add(&self.0, fd, data, EventFlags::IN).map_err(failed("epoll_ctl"))
    }

    pub(super) fn remove(&self, fd: BorrowedFd<'_>) -> Result<(), Error> {
        epoll::delete(&self.0, fd).map_err(failed("epoll_ctl"))
    }

    /// Sets whether a descriptor that was added is also polled for writability.
    pub(super) fn set_writable(
        &self,
        fd: BorrowedFd<'_>,
        token: u64,
        wanted: bool,
    ) -> Result<(), Error> {
        let mut flags = EventFlags::IN;
        flags.set(EventFlags::OUT, wanted);
        let data = EventData::new_u64(token);
        epoll::modify(&self.0, fd, data, flags).map_err(failed("epoll_ctl"))
    }

    /// Waits until a descriptor is ready or the timeout has passed. May return early.
    pub(super) fn wait(&self, timeout: Option<Duration>) -> Result<Vec<Readiness>, Error> {
        let nothing = Event {
            flags: EventFlags::empty(),
            data: EventData::new_u64(0),
        };
        let mut events = [nothing; 64];
        let timeout = timeout.map(|timeout| Timespec {
            // epoll_wait takes milliseconds in an `int`, which limits the timeout.
            tv_sec: timeout.as_secs().min(i32::MAX as u64 / 1000 - 1) as i64,
            tv_nsec: timeout.subsec_nanos().into(),
        });
        let n = match self.epoll_pwait2(&mut events, timeout.as_ref()) {
            // Linux before 5.11, or a seccomp filter without epoll_pwait2.
            Err(Errno::NOSYS | Errno::PERM) => {
                epoll::wait(&self.0, &mut events[..], timeout.as_ref())
            }
            done => done,
        };
        let n = match n {
            Err(Errno::INTR) => 0,
            n => n.map_err(failed("epoll_wait"))?,
        };
        let ready = |event: &Event| {
            // Copy the fields, because `Event` is packed on x86-64 and they cannot be borrowed.
            let (flags, data) = (event.flags, event.data);
            Readiness {
                token: data.u64(),
                readable: flags.contains(EventFlags::IN),
                writable: flags.contains(EventFlags::OUT),
                hung_up: flags.intersects(EventFlags::HUP | EventFlags::ERR),
            }
        };
        Ok(events[..n].iter().map(ready).collect())
    }

    /// Waits like epoll_wait(2), but with a timeout in nanoseconds. The system call is made
    /// directly, because a build of rustix offers either this call or the fallback, but not both.
    fn epoll_pwait2(
        &self,
        events: &mut [Event],
        timeout: Option<&Timespec>,
    ) -> rustix::io::Result<usize> {
        // SAFETY: an `Event` is an `epoll_event`; the array is writable and has the given length;
        // the timeout is null or outlives the call; no signals are masked.
        let n = unsafe {
            libc::syscall(
                libc::SYS_epoll_pwait2,
                self.0.as_raw_fd(),
                events.as_mut_ptr(),
                events.len(),
                timeout.map_or(ptr::null(), ptr::from_ref),
                ptr::null::<libc::sigset_t>(),
                0usize,
            )
        };
        let errno = || Errno::from_io_error(&io::Error::last_os_error()).unwrap_or(Errno::INVAL);
        usize::try_from(n).map_err(|_| errno())
    }
}

impl AsFd for Poller {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

fn failed(call: &'static str) -> impl Fn(Errno) -> Error {
    move |errno| Error::system(call, errno.into())
}

/// Returns whether the peer has yet to receive some of the bytes that were sent on a Unix socket.
pub(super) fn has_unread(fd: BorrowedFd<'_>) -> bool {
    let mut bytes: libc::c_int = 0;
    // SAFETY: the request writes one int.
    let done = unsafe { libc::ioctl(fd.as_raw_fd(), libc::TIOCOUTQ, &mut bytes) };
    done == 0 && bytes != 0
}
