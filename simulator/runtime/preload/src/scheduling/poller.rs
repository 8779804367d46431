//! In turns, the simulation watches the descriptors for which a thread waits.
//!
//! Each thread has an epoll instance, of which the simulation has a copy. The kernel marks it before the call returns that
//! has made a descriptor ready. So one call after a turn tells the simulation whom that has woken, however many threads wait.

use std::sync::atomic::{AtomicBool, AtomicI32, Ordering::Relaxed};

use libc::{EPOLL_CTL_ADD, EPOLL_CTL_MOD, c_int, c_short, epoll_event, sigset_t};
use quorate_preload_protocol::waits::WaitKind;

use crate::descriptors::private::move_high;
use crate::scheduling::connection::{Connection, request};
use crate::support::fd::{close, send_with_descriptor};
use crate::support::errno::{errno, fail};
use crate::support::interpose::interpose;
use crate::support::kernel::direct;

/// Passes each descriptor of a wait, with the events of `poll`, to a function. Returns false if that does not describe the wait.
pub(crate) type Descriptors<'a> = &'a dyn Fn(&mut dyn FnMut(c_int, c_short)) -> bool;

/// A thread with more descriptors polls them itself.
pub(crate) const MAX_FDS: usize = 128;

/// Whether the process has ever created one.
static HAS_SIGNALFD: AtomicBool = AtomicBool::new(false);

/// A thread's epoll instance, or 0. The program may close it, so it is recognised by the connection that it contains.
pub(crate) struct Poller(AtomicI32);

impl Poller {
    pub(crate) const fn new() -> Self {
        Self(AtomicI32::new(0))
    }

    /// The descriptor, without a check that it is still open.
    pub(crate) fn number(&self) -> c_int {
        self.0.load(Relaxed)
    }

    pub(crate) fn get(&self, connection: Connection) -> Option<c_int> {
        let poller = self.0.load(Relaxed);
        (poller != 0 && control(poller, EPOLL_CTL_MOD, connection.fd(), 0, 0)).then_some(poller)
    }

    fn open(&self, connection: Connection) -> Option<c_int> {
        // SAFETY: no pointers.
        let poller = unsafe { direct!(SYS_epoll_create1(libc::EPOLL_CLOEXEC)) };
        let poller = (poller >= 0).then(|| move_high(poller))?;
        let message = request(WaitKind::Watches, 0).to_bytes();
        let send = || send_with_descriptor(connection.fd(), &message, poller);
        if !(control(poller, EPOLL_CTL_ADD, connection.fd(), 0, 0) && send()) {
            close(poller);
            return None;
        }
        self.0.store(poller, Relaxed);
        Some(poller)
    }

    pub(crate) fn close(&self, connection: Connection) {
        self.get(connection).into_iter().for_each(close);
        self.0.store(0, Relaxed);
    }

    /// Has the simulation end the wait of this number when a descriptor is ready. Returns whether it will.
    pub(crate) fn arm(&self, connection: Connection, number: u64, all: Descriptors<'_>) -> bool {
        let mut merged = [(0, 0); MAX_FDS + 1];
        let mut count = 0;
        let is_described = all(&mut |fd, events| {
            let known = merged[..count].iter().position(|other| other.0 == fd);
            let at = known.unwrap_or(count).min(MAX_FDS);
            merged[at] = (fd, merged[at].1 | events);
            count = count.max(at + 1);
        });
        if !is_described || count == 0 || count > MAX_FDS || may_await_signalfd() {
            return is_described && count == 0;
        }
        let Some(poller) = self.get(connection).or_else(|| self.open(connection)) else {
            return false;
        };
        // What stays from earlier waits reports once more, with their numbers.
        merged[..count].iter().all(|&(fd, events)| {
            let control = |operation| control(poller, operation, fd, events, number);
            control(EPOLL_CTL_MOD) || (errno() == libc::ENOENT && control(EPOLL_CTL_ADD))
        })
    }
}

fn control(poller: c_int, operation: c_int, fd: c_int, events: c_short, number: u64) -> bool {
    let mut event = epoll_event {
        events: u32::from(events as u16) | libc::EPOLLONESHOT as u32,
        u64: number,
    };
    // SAFETY: a local variable.
    unsafe { direct!(SYS_epoll_ctl(poller, operation, fd, &raw mut event)) == 0 }
}

/// A signalfd shows the signals of the process that polls it, so a thread that waits for one polls by itself. Such a thread
/// has blocked signals.
fn may_await_signalfd() -> bool {
    // SAFETY: sigset_t is plain data, and the call only writes one, whose first word has the kernel's signals.
    HAS_SIGNALFD.load(Relaxed)
        && unsafe {
            let mut blocked: sigset_t = std::mem::zeroed();
            libc::pthread_sigmask(libc::SIG_BLOCK, std::ptr::null(), &mut blocked);
            (&raw const blocked).cast::<u64>().read() != 0
        }
}

/// Takes note of a call of `signalfd`. Returns `None`, so that the original is called.
pub(crate) fn expect_signalfd<R>() -> Option<R> {
    HAS_SIGNALFD.store(true, Relaxed);
    None
}

interpose! {
    missing fail(libc::ENOSYS);

    fn signalfd(fd: c_int, set: *const sigset_t, flags: c_int) -> c_int {
        expect_signalfd()
    }
}
